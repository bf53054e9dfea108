package api

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/security"
	"barnabas/internal/service/configstore"
	"barnabas/internal/service/tiering"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const jaasKey = "listener.name.sasl_plaintext.plain.sasl.jaas.config"

// brokerZnode is a ZooKeeper that holds only the per-broker config.
type brokerZnode struct {
	ZooKeeper
	props map[string]string
}

func (z *brokerZnode) Config(context.Context, znode.ConfigEntity) (dynconfig.Config, error) {
	return dynconfig.Config{}, nil // the cluster-wide defaults
}

func (z *brokerZnode) UpdateConfig(_ context.Context, _ znode.ConfigEntity, change func(dynconfig.Config) (map[string]string, error)) error {
	props, err := change(dynconfig.Config{Props: z.props})
	if err == nil {
		z.props = props
	}
	return err
}

// alterableSASLBroker returns a provider's file and a function that alters the broker.
func alterableSASLBroker(t *testing.T) (secrets string, alter func(configChange) error) {
	secrets = filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("password=s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := handlersBroker(t, map[string]string{
		"listeners": "PLAINTEXT://localhost:1,SASL_PLAINTEXT://localhost:2", "sasl.enabled.mechanisms": "PLAIN",
		jaasKey: `PlainLoginModule required user_a="revoked";`, "password.encoder.secret": "x",
		"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
	})
	b.Configs = configstore.New(configstore.Options{
		BrokerID: b.ID, Config: b.Config, ZooKeeper: &brokerZnode{props: map[string]string{}}, Logger: b.Log,
		Tiering: tiering.New(tiering.Options{}), CheckConfig: security.NewManager(security.Options{}).CheckChange,
	})
	return secrets, func(c configChange) error {
		return b.alterBrokerConfig(t.Context(), "1", false, alteration{changes: []configChange{c}})
	}
}

func TestUnrelatedChangeDoesNotReviveAStaticPassword(t *testing.T) {
	secrets, alter := alterableSASLBroker(t)
	if err := alter(configChange{Name: jaasKey, Value: new(`PlainLoginModule required user_a="${file:` + secrets + `:password}";`)}); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(secrets); err != nil {
		t.Fatal(err)
	}
	if err := alter(configChange{Name: "max.connections", Value: new("7")}); err == nil || !strings.Contains(err.Error(), jaasKey) {
		t.Errorf("unrelated change: got %v", err)
	}
	if err := alter(configChange{Name: jaasKey, Op: kmsg.IncrementalAlterConfigOpDelete}); err != nil {
		t.Errorf("explicit deletion: %v", err)
	}
}

func TestRejectedChangeDoesNotQuoteAProvidedSecret(t *testing.T) {
	secrets, alter := alterableSASLBroker(t)
	if err := alter(configChange{Name: jaasKey, Value: new("${file:" + secrets + ":password} required;")}); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("invalid JAAS config from a provider: error = %v, want one that hides the secret", err)
	}
	if err := alter(configChange{Name: jaasKey, Value: new("OtherModule required;")}); err == nil || !strings.Contains(err.Error(), "OtherModule") {
		t.Errorf("without a reference: got %v", err)
	}
}
