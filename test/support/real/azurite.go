package real

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"barnabas/internal/bucket"
)

const (
	azureAccount   = "testaccount"
	azureKey       = "dGVzdC1hY2NvdW50LWtleQ=="
	azureContainer = "barnabas"
)

// Azurite emulates Azure Blob Storage, with one container in memory. It listens only on the loopback
// address, and sends no telemetry.
type Azurite struct {
	*Process
	t        testing.TB
	endpoint string
	client   *container.Client
}

// StartAzurite starts a server, which takes several seconds.
func StartAzurite(t testing.TB) *Azurite {
	t.Helper()
	script := need(t, "Azurite", filepath.Join(Cache(), "azurite", "node_modules", "azurite", "dist", "src", "blob", "main.js"))
	port := FreePort(t)
	cmd := exec.Command("node", script, "--blobHost", "127.0.0.1", "--blobPort", port,
		"--disableTelemetry", "--inMemoryPersistence", "--silent")
	cmd.Dir = t.TempDir()
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"AZURITE_ACCOUNTS=" + azureAccount + ":" + azureKey,
		"APPLICATION_INSIGHTS_NO_STATSBEAT=true",
	}
	a := &Azurite{Process: Start(t, "azurite", cmd), t: t, endpoint: "http://127.0.0.1:" + port + "/" + azureAccount}
	var options container.ClientOptions
	options.PerCallPolicies = append(options.PerCallPolicies, bucket.AzureAPIVersion)
	var err error
	a.client, err = container.NewClientFromConnectionString(a.ConnectionString(), azureContainer, &options)
	if err != nil {
		t.Fatal(err)
	}
	a.UntilRunning(2*time.Minute, "it has the container", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, _ = a.client.Create(ctx, nil) // it exists if an earlier attempt was merely slow
		_, err := a.client.GetProperties(ctx, nil)
		return err == nil
	})
	return a
}

// Properties returns the settings of the container as NAME=VALUE, each name with a prefix such as "rsm.config.".
func (a *Azurite) Properties(prefix string) []string {
	return []string{
		prefix + "storage.azure.container.name=" + azureContainer,
		prefix + "storage.azure.endpoint.url=" + a.endpoint,
		prefix + "storage.azure.account.name=" + azureAccount,
		prefix + "storage.azure.account.key=" + azureKey,
	}
}

// ConnectionString returns that of the account.
func (a *Azurite) ConnectionString() string {
	return "AccountName=" + azureAccount + ";AccountKey=" + azureKey + ";BlobEndpoint=" + a.endpoint
}

// SignedURL returns the container's URL, with a signature for the permissions that a broker needs.
func (a *Azurite) SignedURL() string {
	a.t.Helper()
	permissions := sas.ContainerPermissions{Read: true, Write: true, Delete: true, List: true}
	signed, err := a.client.GetSASURL(permissions, time.Now().Add(time.Hour), nil)
	if err != nil {
		a.t.Fatal(err)
	}
	return signed
}

// Store opens the part of the container below name. Overrides are NAME=VALUE, without a prefix.
func (a *Azurite) Store(name string, overrides ...string) bucket.Store {
	a.t.Helper()
	return openStore(a.t, name, append(a.Properties(""), overrides...))
}
