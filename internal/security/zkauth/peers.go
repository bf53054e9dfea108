package zkauth

import (
	"cmp"
	"fmt"
	"strings"
)

// PeerProperties translates the security of an ensemble's peer port to the broker
// properties of a listener: its protocol, and ssl.*. It rejects the restrictions that
// it cannot enforce.
func PeerProperties(zk Properties) (protocol string, properties map[string]string, err error) {
	setting := func(key string) string { return strings.TrimSpace(zk.Property("zookeeper." + key)) }
	for _, key := range []string{"quorum.auth.serverRequireSasl", "quorum.auth.learnerRequireSasl", "quorum.auth.enableSasl"} {
		if isTrue(setting(key)) {
			return "", nil, fmt.Errorf("%s: SASL between servers is not supported; use sslQuorum with certificates, or run Apache ZooKeeper", key)
		}
	}

	properties = map[string]string{}
	if !isTrue(setting("sslQuorum")) {
		return "PLAINTEXT", properties, nil
	}
	for _, key := range []string{"ssl.quorum.crl", "ssl.quorum.ocsp"} {
		if isTrue(setting(key)) {
			return "", nil, fmt.Errorf("%s restricts access and is not supported; remove it or run Apache ZooKeeper", key)
		}
	}

	for _, store := range []string{"keyStore", "trustStore"} {
		from, to := "ssl.quorum."+store, "ssl."+strings.ToLower(store)
		location := setting(from + ".location")
		if location == "" {
			return "", nil, fmt.Errorf("sslQuorum needs %s.location", from)
		}
		if setting(from+".passwordPath") != "" {
			return "", nil, fmt.Errorf("%s.passwordPath is not supported; set %[1]s.password", from)
		}

		properties[to+".location"] = location
		if password := setting(from + ".password"); password != "" {
			properties[to+".password"] = password
		}
		if kind := setting(from + ".type"); kind != "" {
			properties[to+".type"] = strings.ToUpper(kind)
		} else if strings.HasSuffix(strings.ToLower(location), ".pem") {
			properties[to+".type"] = "PEM"
		}
	}

	auth := strings.ToLower(cmp.Or(setting("ssl.quorum.clientAuth"), "need"))
	if properties["ssl.client.auth"] = map[string]string{"need": "required", "want": "requested", "none": "none"}[auth]; properties["ssl.client.auth"] == "" {
		return "", nil, fmt.Errorf("ssl.quorum.clientAuth=%s: expected need, want or none", auth)
	}
	if strings.EqualFold(setting("ssl.quorum.hostnameVerification"), "false") {
		properties["ssl.endpoint.identification.algorithm"] = ""
	}
	for from, to := range map[string]string{"ssl.quorum.enabledProtocols": "ssl.enabled.protocols", "ssl.quorum.ciphersuites": "ssl.cipher.suites"} {
		if value := setting(from); value != "" {
			properties[to] = value
		}
	}

	return "SSL", properties, nil
}
