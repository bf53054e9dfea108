package bucket

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// stallTimeout fails a connection on which no byte moves. A deadline for the
	// whole request would make a large transfer on a slow link start over forever.
	stallTimeout = time.Minute
	dialTimeout  = 10 * time.Second
	// attempts is low because callers retry, and report a failing store meanwhile.
	attempts = 3
)

// s3 is a whole bucket. It uploads each object in one request, because the parts
// of an abandoned multipart upload cost money and appear in no listing.
type s3 struct {
	core   *minio.Core
	bucket string
}

func openS3(s Settings) (*s3, error) {
	secure := s.endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.IdleConnTimeout = stallTimeout / 2
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return deadlineConn{conn}, nil
	}
	lookup := map[string]minio.BucketLookupType{"true": minio.BucketLookupPath, "false": minio.BucketLookupDNS}
	core, err := minio.NewCore(s.endpoint.Host, &minio.Options{
		Creds:        s.credentials,
		Secure:       secure,
		Transport:    transport,
		Region:       cmp.Or(s.region, "us-east-1"),
		BucketLookup: lookup[s.pathStyle],
		MaxRetries:   attempts,
	})
	return &s3{core, s.bucket}, err
}

// deadlineConn extends both deadlines on every call, since net/http already
// waits for the response while it sends a body.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // fails only if Read does
	return c.Conn.Read(p)
}

func (c deadlineConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // fails only if Write does
	return c.Conn.Write(p)
}

func (s *s3) wrap(op, key string, err error) error {
	if err == nil {
		return nil
	}
	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchKey:
		err = ErrNotFound
	case minio.PreconditionFailed, "ConditionalRequestConflict":
		err = ErrConflict
	}
	return fmt.Errorf("%s s3://%s/%s: %w", op, s.bucket, key, err)
}

func (s *s3) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (string, error) {
	if err := checkKey(key); err != nil {
		return "", err
	}
	// Content-MD5 is the one checksum that all servers verify.
	sum := md5.New()
	if _, err := io.CopyN(sum, io.NewSectionReader(body, 0, size), size); err != nil {
		return "", s.wrap("put", key, err)
	}
	options := minio.PutObjectOptions{DisableContentSha256: true}
	if c.Absent {
		options.SetMatchETagExcept("*")
	} else if c.Version != "" {
		options.SetMatchETag(c.Version)
	}
	digest := base64.StdEncoding.EncodeToString(sum.Sum(nil))
	info, err := s.core.PutObject(ctx, s.bucket, key, io.NewSectionReader(body, 0, size), size, digest, "", options)
	if c.Version != "" && minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = ErrConflict
	}
	return info.ETag, s.wrap("put", key, err)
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
	body, info, _, err := s.core.GetObject(ctx, s.bucket, key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, "", nil
	}
	return body, info.ETag, s.wrap("get", key, err)
}

func (s *s3) Stat(ctx context.Context, key string) (Object, error) {
	if err := checkKey(key); err != nil {
		return Object{}, err
	}
	info, err := s.core.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		// A response to HEAD has no body to say whether the key or the bucket is missing (invariant 4).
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
	err := s.core.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{})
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
