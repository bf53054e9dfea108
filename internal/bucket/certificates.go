package bucket

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"barnabas/internal/java/textfile"
)

const (
	keyTrustFile = "storage.ssl.truststore.location"
	keyTrusted   = "storage.ssl.truststore.certificates"
)

// parseCertificates returns the CAs that the properties trust, or nil if they name none.
func parseCertificates(prefix string, get func(string) string) (*x509.CertPool, error) {
	certificates, err := readCertificates(prefix, get)
	if len(certificates) == 0 {
		return nil, err
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

const maxTrustFileSize = 16 << 20

func readCertificates(prefix string, get func(string) string) ([]*x509.Certificate, error) {
	property := prefix + keyTrusted
	text := get(property)
	file := get(prefix + keyTrustFile)
	switch {
	case text == "" && file == "":
		return nil, nil
	case text != "" && file != "":
		return nil, fmt.Errorf("set only one of %s and %s", prefix+keyTrustFile, property)
	case file != "":
		property = prefix + keyTrustFile
		data, err := textfile.Read(file, maxTrustFileSize)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", property, err)
		}
		text = string(data)
	}
	certificates, err := decodeCertificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", property, err)
	}
	return certificates, nil
}

// decodeCertificates accepts PEM whose line breaks a properties file has turned into spaces, or removed.
func decodeCertificates(text string) (certificates []*x509.Certificate, err error) {
	block := regexp.MustCompile(`(-----BEGIN CERTIFICATE-----)([^-]*)(-----END CERTIFICATE-----)`)
	for _, parts := range block.FindAllStringSubmatch(text, -1) {
		decoded, _ := pem.Decode([]byte(parts[1] + "\n" + strings.TrimSpace(parts[2]) + "\n" + parts[3]))
		if decoded == nil {
			return nil, errors.New("a certificate is not valid PEM")
		}
		c, err := x509.ParseCertificate(decoded.Bytes)
		if err != nil {
			return nil, err
		}
		certificates = append(certificates, c)
	}
	if len(certificates) == 0 {
		return nil, errors.New("found no certificate in PEM format")
	}
	return certificates, nil
}

// InlineCertificates replaces the name of a trust store with its certificates, so that the properties
// pass [CheckRequested]. Whatever else the file holds, such as a private key, is left out.
func InlineCertificates(prefix string, properties map[string]string) error {
	certificates, err := readCertificates(prefix, func(name string) string { return properties[name] })
	if len(certificates) == 0 {
		return err
	}
	var text []byte
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	delete(properties, prefix+keyTrustFile)
	properties[prefix+keyTrusted] = string(text)
	return nil
}
