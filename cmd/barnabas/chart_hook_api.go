package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// secretsAPI creates Secrets in a pod's namespace. One kind of request does not justify Kubernetes' client library.
type secretsAPI struct {
	client    *http.Client
	server    string
	namespace string
	token     string
	metadata  objectMetadata
}

type objectMetadata struct {
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// newSecretsAPI takes the directory of the pod's service account, and the Secrets' metadata as JSON or "".
func newSecretsAPI(account, metadata string) (*secretsAPI, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: --create-secrets works only in a pod")
	}

	namespace, namespaceErr := os.ReadFile(filepath.Join(account, "namespace"))
	token, tokenErr := os.ReadFile(filepath.Join(account, "token"))
	authority, authorityErr := os.ReadFile(filepath.Join(account, "ca.crt"))
	if err := errors.Join(namespaceErr, tokenErr, authorityErr); err != nil {
		return nil, fmt.Errorf("read the service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(account, "ca.crt"))
	}

	api := &secretsAPI{
		client:    &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
		server:    "https://" + net.JoinHostPort(host, port),
		namespace: strings.TrimSpace(string(namespace)),
		token:     strings.TrimSpace(string(token)),
	}
	if metadata != "" {
		if err := json.Unmarshal([]byte(metadata), &api.metadata); err != nil {
			return nil, fmt.Errorf("--metadata: %w", err)
		}
	}
	return api, nil
}

// create fails if the Secret exists. Another run may have made it, with other keys than these.
func (a *secretsAPI) create(ctx context.Context, name string, data map[string][]byte) error {
	metadata := a.metadata
	metadata.Name = name
	body, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data})
	if err != nil {
		return err
	}
	url := a.server + "/api/v1/namespaces/" + a.namespace + "/secrets"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")

	response, err := a.client.Do(request)
	if err != nil {
		return fmt.Errorf("create the Secret %s: %w; if this pod may not reach Kubernetes' API, set security.secret", name, err)
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return nil
	}

	var status struct{ Message string }
	if json.NewDecoder(response.Body).Decode(&status) != nil {
		status.Message = "the response gives no reason"
	}
	return fmt.Errorf("create the Secret %s: %s: %s", name, response.Status, status.Message)
}
