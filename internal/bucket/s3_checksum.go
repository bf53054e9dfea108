package bucket

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
)

// This file chooses the checksum of an upload to S3 (invariant 7). Servers differ, so their responses decide.

// minCRCSize is the size from which an object's MD5 costs enough to be replaced.
const minCRCSize = 128 << 10

// checksums is what a server has shown. A new process finds out again.
type checksums struct {
	requiresMD5 atomic.Bool // as a bucket with Object Lock does
	returnsCRC  atomic.Bool
	lacksCRC    atomic.Bool // it ignores or rejects the header; this overrules returnsCRC
}

// digests are the checksums of one request, in base64. Either may be empty.
type digests struct{ md5, crc string }

// upload is one call of Put.
type upload struct {
	*s3
	key       string
	body      io.ReaderAt
	size      int64
	condition Condition
}

// sendChecked stores the object with the cheapest checksum that will do.
func (u upload) sendChecked(ctx context.Context) (minio.UploadInfo, error) {
	// A conditional write that is repeated conflicts with itself.
	repeatable := u.condition == Condition{}
	switch {
	case repeatable && willBeReadBack(u.body) && !u.checksums.requiresMD5.Load():
		info, err := u.send(ctx, digests{})
		if !mayObjectToHeaders(err) {
			return info, err
		}
		return u.sendInstead(ctx, err, &u.checksums.requiresMD5)
	case repeatable && u.size >= minCRCSize && !u.checksums.lacksCRC.Load():
		return u.sendWithCRC(ctx)
	}
	return u.sendWithMD5(ctx, "")
}

// sendWithCRC sends the MD5 too until the server has returned a CRC. One that ignores the header would
// otherwise store a damaged object, which readers could find before it is replaced.
func (u upload) sendWithCRC(ctx context.Context) (info minio.UploadInfo, err error) {
	sum, err := contentCRC32C(u.body, u.size)
	if err != nil {
		return info, err
	}
	crc := base64.StdEncoding.EncodeToString(sum)

	alone := u.checksums.returnsCRC.Load()
	if alone {
		info, err = u.send(ctx, digests{crc: crc})
	} else {
		info, err = u.sendWithMD5(ctx, crc)
	}

	switch {
	case mayObjectToHeaders(err):
		return u.sendInstead(ctx, err, &u.checksums.lacksCRC)
	case err != nil:
		return info, err
	case info.ChecksumCRC32C == crc:
		u.checksums.returnsCRC.Store(true)
		return info, nil
	}

	u.checksums.lacksCRC.Store(true)
	if alone { // nothing has checked that upload
		return u.sendWithMD5(ctx, "")
	}
	return info, nil
}

// sendInstead repeats a failed upload with only an MD5. If that helps, it sets learned, unless the
// failure says nothing about the headers.
func (u upload) sendInstead(ctx context.Context, failure error, learned *atomic.Bool) (minio.UploadInfo, error) {
	info, err := u.sendWithMD5(ctx, "")

	response := minio.ToErrorResponse(failure)
	accident := response.StatusCode == 0 || response.Code == "BadDigest" || response.Code == "RequestTimeout"
	if err == nil && !accident {
		learned.Store(true)
	}
	return info, err
}

func (u upload) sendWithMD5(ctx context.Context, crc string) (minio.UploadInfo, error) {
	sum, err := contentMD5(u.body, u.size)
	if err != nil {
		return minio.UploadInfo{}, err
	}
	return u.send(ctx, digests{base64.StdEncoding.EncodeToString(sum), crc})
}

// mayObjectToHeaders reports whether other checksums might let an upload succeed. Servers share no error code
// for that, and one that rejects a request by its headers may close the connection while the body is sent.
func mayObjectToHeaders(err error) bool {
	if broken, ok := errors.AsType[*net.OpError](err); ok {
		return broken.Op != "dial" && !broken.Timeout()
	}

	status := minio.ToErrorResponse(err).StatusCode
	return status == http.StatusBadRequest || status == http.StatusForbidden || status == http.StatusNotImplemented
}
