package kafkasource

import (
	"errors"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

var errDenied = errors.New("AccessDenied")

// deniedRole stands for STS, and contacts nothing.
type deniedRole struct{ credentials.Static }

func (*deniedRole) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return credentials.Value{}, errDenied
}

func TestADeniedRoleIsReportedWithItsCause(t *testing.T) {
	role := credentials.New(&deniedRole{})
	_, err := ownCredentials(credentials.NewStaticV4("", "", ""), role)
	if !errors.Is(err, errDenied) {
		t.Errorf("without keys: %v", err)
	}
	auth, err := ownCredentials(credentials.NewStaticV4("id", "secret", ""), role)
	if err != nil || auth.AccessKey != "id" {
		t.Errorf(`access key = %q, %v; want "id"`, auth.AccessKey, err)
	}
}
