package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

const (
	keyContainer        = "storage.azure.container.name"
	keyAccount          = "storage.azure.account.name"
	keyAccountKey       = "storage.azure.account.key"
	keySASToken         = "storage.azure.sas.token"
	keyAzureEndpoint    = "storage.azure.endpoint.url"
	keyConnectionString = "storage.azure.connection.string"
)

type azureSettings struct {
	location string // the container's URL, without a signature
	// connect returns a client, and sends no request.
	connect func(*container.ClientOptions) (*container.Client, error)
}

// parseAzure accepts only credentials that are in the properties (invariant 5).
func parseAzure(prefix string, get func(string) string) (*azureSettings, error) {
	name := get(prefix + keyContainer)
	if !regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$`).MatchString(name) {
		return nil, fmt.Errorf("%s must have 3 to 63 lower-case letters, digits and hyphens", prefix+keyContainer)
	}

	account := get(prefix + keyAccount)
	key := get(prefix + keyAccountKey)
	token := strings.TrimPrefix(get(prefix+keySASToken), "?")
	endpoint := get(prefix + keyAzureEndpoint)
	if connection := get(prefix + keyConnectionString); connection != "" {
		if cmp.Or(account, key, token, endpoint) != "" {
			return nil, fmt.Errorf("with %s, set no other storage.azure property than %s",
				prefix+keyConnectionString, prefix+keyContainer)
		}
		s, err := parseConnectionString(connection, name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", prefix+keyConnectionString, err)
		}
		return s, nil
	}

	if (key == "") == (token == "") {
		return nil, fmt.Errorf("set one of %s, %s and %s", prefix+keyAccountKey, prefix+keySASToken, prefix+keyConnectionString)
	}
	needsAccount := key != "" || endpoint == ""
	if needsAccount && !regexp.MustCompile(`^[a-z0-9]{3,24}$`).MatchString(account) {
		return nil, fmt.Errorf("%s must have 3 to 24 lower-case letters and digits", prefix+keyAccount)
	}

	service, err := url.Parse(cmp.Or(endpoint, "https://"+account+".blob.core.windows.net"))
	if err != nil || !isServiceURL(service) {
		return nil, fmt.Errorf("%s must be http://HOST[:PORT][/ACCOUNT] or https://HOST[:PORT][/ACCOUNT]",
			prefix+keyAzureEndpoint)
	}

	s := &azureSettings{location: service.JoinPath(name).String()}
	if token != "" {
		if query, err := url.ParseQuery(token); err != nil || !query.Has("sig") {
			return nil, fmt.Errorf("%s must be the query of a signed URL, with its sig parameter", prefix+keySASToken)
		}
		s.connect = func(o *container.ClientOptions) (*container.Client, error) {
			return container.NewClientWithNoCredential(s.location+"?"+token, o)
		}
		return s, nil
	}

	credential, err := container.NewSharedKeyCredential(account, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", prefix+keyAccountKey, err)
	}
	s.connect = func(o *container.ClientOptions) (*container.Client, error) {
		return container.NewClientWithSharedKeyCredential(s.location, credential, o)
	}
	return s, nil
}

func parseConnectionString(connection, name string) (*azureSettings, error) {
	connect := func(o *container.ClientOptions) (*container.Client, error) {
		return container.NewClientFromConnectionString(connection, name, o)
	}
	client, err := connect(nil)
	if err != nil {
		return nil, err
	}
	location, _, _ := strings.Cut(client.URL(), "?")
	if u, err := url.Parse(location); err != nil || !isServiceURL(u) {
		return nil, errors.New("its endpoint is not a URL of HTTP or HTTPS")
	}
	return &azureSettings{location, connect}, nil
}
