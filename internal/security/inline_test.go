package security

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestInlineSettingsCannotNameFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	for key, value := range map[string]string{
		"ssl.keystore.location": file, "ssl.truststore.location": file, "jaas.ssl.keystore.location": file,
		tokenURLKey: " FILE://" + file, "sasl.mechanism": gssapiName,
	} {
		values := map[string]string{"security.protocol": "SASL_SSL", "sasl.mechanism": oauthName}
		values[key] = value
		if _, _, err := FromInline(values, nil); err == nil || !strings.Contains(err.Error(), " files ") {
			t.Errorf("inline %s: error = %v, want one that rejects files", key, err)
		}
	}
}

func TestInlineKeepsEachMechanism(t *testing.T) {
	for _, name := range []string{plainName, "SCRAM-SHA-512", oauthName} {
		values, err := Client{Properties: FromMap(map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": strings.ToLower(name),
			"sasl.jaas.config": loginModule(name) + ` required username="u" password="p" unsecuredLoginStringClaim_sub="u";`,
		})}.Inline()
		if err != nil {
			t.Fatal(err)
		}
		if _, m, err := FromInline(values, nil); err != nil || m.Name() != name {
			t.Errorf("mechanism from inline settings = %v, %v; want %s", m, err, name)
		}
	}
}
