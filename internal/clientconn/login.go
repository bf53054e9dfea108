package clientconn

import (
	"fmt"
	"maps"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/security"
)

// Mechanism returns the SASL mechanism with which client properties log in, or "" if they use no SASL.
func Mechanism(props map[string]string) string {
	if !strings.HasPrefix(strings.ToUpper(props["security.protocol"]), "SASL_") {
		return ""
	}
	if mechanism := props["sasl.mechanism"]; mechanism != "" {
		return strings.ToUpper(mechanism)
	}
	return "GSSAPI"
}

// UserOf returns the user who logs in with a password in client properties, or "".
func UserOf(props map[string]string) string {
	if Mechanism(props) == "" {
		return ""
	}
	user, _, _ := security.Client{Properties: security.FromMap(props), JVM: config.JVMOptionsFromEnv()}.Password()
	return user
}

// WithLogin returns a copy of client properties that logs in with a PLAIN or SCRAM password.
// The user and the password must have no control characters, which JAAS cannot quote.
func WithLogin(props map[string]string, mechanism, user, password string) map[string]string {
	module := "scram.ScramLoginModule"
	if mechanism == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	all := map[string]string{}
	maps.Copy(all, props)
	all["sasl.mechanism"] = mechanism
	all["sasl.jaas.config"] = fmt.Sprintf(`org.apache.kafka.common.security.%s required username="%s" password="%s";`,
		module, quote(user), quote(password))
	return all
}
