package bucket

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// minClassedSize is the smallest object that gets the configured storage class. The classes for
// infrequent access bill smaller ones at this size, and for a month, although many live for seconds.
const minClassedSize = 128 << 10

// throttlePause suits Cloudflare R2, which takes one write a second for each key.
const throttlePause = 1100 * time.Millisecond

// s3 is a whole bucket. It uploads each object in one request, because the parts
// of an abandoned multipart upload cost money and appear in no listing.
type s3 struct {
	s3Settings
	core *minio.Core
	// unquoted is set once the server has shown that it wants If-Match without quotes.
	unquoted  atomic.Bool
	checksums checksums
}

func openS3(s s3Settings, roots *x509.CertPool) (*s3, error) {
	transport, err := newTransport(roots)
	if err != nil {
		return nil, err
	}
	return newS3(s, transport)
}

func newS3(s s3Settings, transport http.RoundTripper) (*s3, error) {
	lookup := map[string]minio.BucketLookupType{"true": minio.BucketLookupPath, "false": minio.BucketLookupDNS}
	core, err := minio.NewCore(s.endpoint.Host, &minio.Options{
		Creds:        s.credentials,
		Secure:       s.endpoint.Scheme == "https",
		Transport:    checkedTransport{transport, isFromS3},
		Region:       cmp.Or(s.region, s3utils.GetRegionFromURL(*s.endpoint), "us-east-1"),
		BucketLookup: lookup[s.pathStyle],
		MaxRetries:   attempts,
	})
	if err != nil {
		return nil, err
	}
	// The library would turn any Amazon host into its dual-stack form, which the private DNS of a VPC endpoint lacks.
	core.SetS3EnableDualstack(s.dualStack)
	return &s3{s3Settings: s, core: core}, nil
}

// paced repeats a write that the server has throttled. The library's own retries all fall within a second.
func paced(ctx context.Context, write func() error) error {
	for attempt := 1; ; attempt++ {
		err := write()
		response := minio.ToErrorResponse(err)
		throttled := response.StatusCode == http.StatusTooManyRequests || response.Code == "SlowDown"
		if !throttled || attempt == attempts {
			return err
		}
		if !pacing.Sleep(ctx, throttlePause) {
			return err
		}
	}
}

func (s *s3) wrap(op, key string, err error) error {
	if err == nil {
		return nil
	}
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchKey:
		err = ErrNotFound
	case minio.PreconditionFailed, "ConditionalRequestConflict":
		err = ErrConflict
	case minio.AccessDenied, "InvalidObjectState",
		// The other errors of KMS, such as throttling, end without an operator.
		"KMS.AccessDeniedException", "KMS.DisabledException", "KMS.InvalidKeyUsageException",
		"KMS.KMSInvalidStateException", "KMS.NotFoundException":
		err = fmt.Errorf("%w (%s): %w", ErrDenied, code, err)
	}
	return fmt.Errorf("%s s3://%s/%s: %w", op, s.bucket, key, err)
}

func (s *s3) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}
	info, err := upload{s, key, body, size, c}.sendChecked(ctx)
	switch response := minio.ToErrorResponse(err); {
	case c.Version != "" && response.Code == minio.NoSuchKey:
		err = ErrConflict
	case c != Condition{} && (response.StatusCode == http.StatusNotImplemented || response.Code == "NotImplemented"):
		err = fmt.Errorf("%w: %v", ErrNoConditions, err)
	}
	return info.ETag, s.wrap("put", key, err)
}

// send makes one request, apart from retries.
func (u upload) send(ctx context.Context, sums digests) (minio.UploadInfo, error) {
	put := func(unquoted bool) (info minio.UploadInfo, err error) {
		options := u.putOptions(u.size, u.condition, unquoted)
		if sums.crc != "" { // the library passes such names on as they are
			options.UserMetadata = map[string]string{minio.ChecksumCRC32C.Key(): sums.crc}
		}
		err = paced(ctx, func() (err error) {
			info, err = u.core.PutObject(ctx, u.bucket, u.key, io.NewSectionReader(u.body, 0, u.size), u.size, sums.md5, "", options)
			return err
		})
		return info, err
	}

	unquoted := u.unquoted.Load()
	info, err := put(unquoted)
	if !unquoted && u.rejectedCurrentVersion(ctx, u.key, u.condition, err) {
		info, err = put(true)
		if err == nil {
			u.unquoted.Store(true)
		}
	}
	return info, err
}

func (s *s3) putOptions(size int64, c Condition, unquoted bool) minio.PutObjectOptions {
	options := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}
	if size >= minClassedSize {
		options.StorageClass = s.storageClass
	}
	switch {
	case c.Absent:
		options.SetMatchETagExcept("*")
	case c.Version != "":
		options.SetMatchETag(c.Version)
		if unquoted {
			// The library always adds quotes, and signs the header. Header shares its values with the options.
			options.Header()["If-Match"][0] = c.Version
		}
	}
	return options
}

// rejectedCurrentVersion reports whether a write failed although its If-Match named the object's
// version, as on Ceph, which compares the quotes too. Only then is it safe to omit them: another
// server might ignore the malformed header, and overwrite a newer version.
func (s *s3) rejectedCurrentVersion(ctx context.Context, key string, c Condition, err error) bool {
	if c.Version == "" || minio.ToErrorResponse(err).Code != minio.PreconditionFailed {
		return false
	}
	info, err := s.core.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	return err == nil && info.ETag == c.Version
}

func (s *s3) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	if err := checkKey(key); err != nil {
		return nil, "", err
	}
	var options minio.GetObjectOptions
	switch {
	case length == 0: // HTTP has no empty range
		_, err := s.Stat(ctx, key)
		return http.NoBody, "", err
	case length > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	case offset > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	body, info, header, err := s.core.GetObject(ctx, s.bucket, key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, "", nil
	}
	if err != nil {
		return nil, "", s.wrap("get", key, err)
	}
	if err := checkRange(offset, length, header.Get("Content-Range"), info.Size); err != nil {
		body.Close()
		return nil, "", s.wrap("get", key, err)
	}
	return body, info.ETag, nil
}

func (s *s3) Stat(ctx context.Context, key string) (Object, error) {
	if err := checkKey(key); err != nil {
		return Object{}, err
	}
	info, err := s.core.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchKey || code == minio.AccessDenied {
		// A response to HEAD has no body to say whether the key or the bucket is missing (invariant 4),
		// or whether a proxy sent it (invariant 6).
		body, _, err := s.Get(ctx, key, 0, 1)
		if err != nil {
			return Object{}, err
		}
		body.Close()
	}
	return Object{key, info.Size, info.LastModified}, s.wrap("stat", key, err)
}

func (s *s3) Delete(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return err
	}
	err := paced(ctx, func() error { return s.core.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}) })
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return s.wrap("delete", key, err)
}

// list calls visit for each entry until that returns false. The key of a directory ends in a slash.
func (s *s3) list(ctx context.Context, prefix string, recursive bool, visit func(Object) bool) error {
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: recursive}
	for info := range s.core.ListObjectsIter(ctx, s.bucket, options) {
		if info.Err != nil {
			return s.wrap("list", prefix, info.Err)
		}
		if !visit(Object{info.Key, info.Size, info.LastModified}) {
			return nil
		}
	}
	return ctx.Err() // a canceled listing must not pass for a complete one
}

func (s *s3) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		err := s.list(ctx, prefix, true, func(o Object) bool { return strings.HasSuffix(o.Key, "/") || yield(o, nil) })
		if err != nil {
			yield(Object{}, err)
		}
	}
}

func (s *s3) Children(ctx context.Context, prefix string) ([]string, error) {
	var names []string
	err := s.list(ctx, prefix, false, func(o Object) bool {
		if name, ok := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/"); ok {
			names = append(names, name)
		}
		return true
	})
	slices.Sort(names)
	return slices.Compact(names), err
}
