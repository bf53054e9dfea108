package bucket

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

const azureRetryDelay = 100 * time.Millisecond

// azure is a whole container. Like s3, it uploads each object in one request.
type azure struct {
	client   *container.Client
	location string
}

func openAzure(s azureSettings, roots *x509.CertPool) (*azure, error) {
	transport, err := newTransport(roots)
	if err != nil {
		return nil, err
	}
	return newAzure(s, transport)
}

func newAzure(s azureSettings, transport http.RoundTripper) (*azure, error) {
	// A redirect would pass a signed URL on to another host, as the Referer.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client, err := s.connect(&container.ClientOptions{
		Transport: &http.Client{Transport: checkedTransport{transport, isFromAzure}, CheckRedirect: stay},
		Retry:     policy.RetryOptions{MaxRetries: attempts - 1, RetryDelay: azureRetryDelay},
		Telemetry: policy.TelemetryOptions{Disabled: true},

		PerCallPolicies: []policy.Policy{AzureAPIVersion}})
	return &azure{client, s.location}, err
}

// AzureAPIVersion replaces the library's version, which can be newer than a server or emulator accepts.
const AzureAPIVersion azureVersion = "2026-02-06"

type azureVersion string

// Do implements policy.Policy.
func (v azureVersion) Do(r *policy.Request) (*http.Response, error) {
	r.Raw().Header["x-ms-version"] = []string{string(v)} // in lower case, as the library sets it
	return r.Next()
}

// wrap shortens the library's errors, which span many lines or quote a URL with its signature.
func (a *azure) wrap(op, key string, err error) error {
	var response *azcore.ResponseError
	var request *url.Error
	switch {
	case err == nil:
		return nil
	case bloberror.HasCode(err, bloberror.BlobNotFound): // a missing container has another code (invariant 4)
		err = ErrNotFound
	case bloberror.HasCode(err, bloberror.BlobAlreadyExists, bloberror.ConditionNotMet):
		err = ErrConflict
	case errors.As(err, &response):
		err = fmt.Errorf("%s (HTTP %d)", cmp.Or(response.ErrorCode, http.StatusText(response.StatusCode)), response.StatusCode)
		switch bloberror.Code(response.ErrorCode) {
		case bloberror.BlobArchived, bloberror.BlobBeingRehydrated, bloberror.AuthorizationPermissionMismatch,
			"KeyVaultEncryptionKeyNotFound", "KeyVaultVaultNotFound":
			err = fmt.Errorf("%w: %w", ErrDenied, err)
		}
	case errors.As(err, &request):
		err = request.Err
	}
	return fmt.Errorf("%s %s/%s: %w", op, a.location, key, err)
}

func (a *azure) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}

	var validation blob.TransferValidationType
	if !willBeReadBack(body) {
		sum, err := contentMD5(body, size)
		if err != nil {
			return "", a.wrap("put", key, err)
		}
		validation = blob.TransferValidationTypeMD5(sum)
	}

	var conditions blob.ModifiedAccessConditions
	if c.Absent {
		conditions.IfNoneMatch = new(azcore.ETagAny)
	} else if c.Version != "" {
		conditions.IfMatch = new(azcore.ETag(c.Version))
	}
	content := streaming.NopCloser(io.NewSectionReader(body, 0, size))
	response, err := a.client.NewBlockBlobClient(key).Upload(ctx, content, &blockblob.UploadOptions{
		TransactionalValidation: validation,
		AccessConditions:        &blob.AccessConditions{ModifiedAccessConditions: &conditions},
	})
	if c.Version != "" && bloberror.HasCode(err, bloberror.BlobNotFound) {
		err = ErrConflict
	}
	return string(valueOf(response.ETag)), a.wrap("put", key, err)
}

func (a *azure) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	if err := checkKey(key); err != nil {
		return nil, "", err
	}
	if length == 0 { // HTTP has no empty range
		_, err := a.Stat(ctx, key)
		return http.NoBody, "", err
	}
	span := blob.HTTPRange{Offset: offset, Count: max(length, 0)} // a count of 0 reads to the end
	response, err := a.client.NewBlobClient(key).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: span})
	var failure *azcore.ResponseError
	if errors.As(err, &failure) && failure.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, "", nil
	}
	if err != nil {
		return nil, "", a.wrap("get", key, err)
	}
	size := int64(-1)
	if response.ContentLength != nil {
		size = *response.ContentLength
	}
	if err := checkRange(offset, length, valueOf(response.ContentRange), size); err != nil {
		response.Body.Close()
		return nil, "", a.wrap("get", key, err)
	}
	return response.Body, string(valueOf(response.ETag)), nil
}

func (a *azure) Stat(ctx context.Context, key string) (Object, error) {
	if err := checkKey(key); err != nil {
		return Object{}, err
	}
	response, err := a.client.NewBlobClient(key).GetProperties(ctx, nil)
	return Object{key, valueOf(response.ContentLength), valueOf(response.LastModified)}, a.wrap("stat", key, err)
}

func (a *azure) Delete(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return err
	}
	_, err := a.client.NewBlobClient(key).Delete(ctx, nil)
	if bloberror.HasCode(err, bloberror.BlobNotFound) {
		return nil
	}
	return a.wrap("delete", key, err)
}

func (a *azure) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		if err := checkPrefix(prefix); err != nil {
			yield(Object{}, err)
			return
		}
		// An empty page is not the end.
		for pager := a.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix}); pager.More(); {
			page, err := pager.NextPage(ctx)
			if err := cmp.Or(err, checkSegment(page.Segment)); err != nil {
				yield(Object{}, a.wrap("list", prefix, err))
				return
			}
			for _, item := range page.Segment.BlobItems {
				properties := valueOf(item.Properties)
				object := Object{valueOf(item.Name), valueOf(properties.ContentLength), valueOf(properties.LastModified)}
				if !yield(object, nil) {
					return
				}
			}
		}
	}
}

func (a *azure) Children(ctx context.Context, prefix string) ([]string, error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	var names []string
	pager := a.client.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: &prefix})
	for pager.More() {
		page, err := pager.NextPage(ctx)
		if err := cmp.Or(err, checkSegment(page.Segment)); err != nil {
			return nil, a.wrap("list", prefix, err)
		}
		for _, child := range page.Segment.BlobPrefixes {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(valueOf(child.Name), prefix), "/"))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// checkSegment keeps the response of another kind of server from passing for an empty listing.
func checkSegment[T any](segment *T) error {
	if segment == nil {
		return errors.New("the response is not a list of blobs")
	}
	return nil
}

// valueOf returns an optional field of a response, or the zero value.
func valueOf[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}
