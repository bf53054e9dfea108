package bucket

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"testing"
)

const crcHeader = "X-Amz-Checksum-Crc32c"

// checksumServer stores one object. Its fields say how it differs from a server that knows only the MD5.
type checksumServer struct {
	knowsCRC, rejectsCRC, requiresMD5 bool
	flips                             int // how many more uploads are damaged on their way

	requests []string // the checksums of each
	stored   []byte
}

func (s *checksumServer) serve(w http.ResponseWriter, r *http.Request) {
	data, _ := io.ReadAll(r.Body) // it is in memory
	if s.flips > 0 {
		s.flips--
		data[len(data)/2] ^= 1
	}

	sentMD5, sentCRC := r.Header.Get("Content-Md5"), r.Header.Get(crcHeader)
	names := map[[2]bool]string{{}: "none", {true, false}: "md5", {false, true}: "crc", {true, true}: "both"}
	s.requests = append(s.requests, names[[2]bool{sentMD5 != "", sentCRC != ""}])

	encode := base64.StdEncoding.EncodeToString
	sum := md5.Sum(data)
	crc := encode(binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))))
	checksCRC := s.knowsCRC && sentCRC != ""
	switch {
	case s.requiresMD5 && sentMD5 == "" && !checksCRC, s.rejectsCRC && sentCRC != "":
		reject(w, http.StatusBadRequest, "InvalidRequest")
	case sentMD5 != "" && sentMD5 != encode(sum[:]), checksCRC && sentCRC != crc:
		reject(w, http.StatusBadRequest, "BadDigest")
	default:
		s.stored = data
		w.Header().Set("ETag", "1")
		if checksCRC {
			w.Header().Set(crcHeader, crc)
		}
	}
}

var largeObject = bytes.Repeat([]byte("x"), minCRCSize)

func putLarge(t *testing.T, s Store, check Check) error {
	_, err := Sub(s, "prefix/").Put(t.Context(), "key", WithCheck(bytes.NewReader(largeObject), check), minCRCSize, Condition{})
	return err
}

func TestAnUploadGetsTheCheapestChecksumThatWillDo(t *testing.T) {
	for name, c := range map[string]struct {
		server checksumServer
		check  Check
		want   string // for three uploads
	}{
		"read back":                      {checksumServer{}, WillBeReadBack, "none none none"},
		"read back, with Object Lock":    {checksumServer{requiresMD5: true}, WillBeReadBack, "none md5 both md5"},
		"the CRC is returned":            {checksumServer{knowsCRC: true}, CheckedByStore, "both crc crc"},
		"the CRC is ignored":             {checksumServer{}, CheckedByStore, "both md5 md5"},
		"the CRC is rejected":            {checksumServer{rejectsCRC: true}, CheckedByStore, "both md5 md5 md5"},
		"it is ignored, and a bit flips": {checksumServer{flips: 1}, CheckedByStore, "both md5 both md5"},
		"it is known, and a bit flips":   {checksumServer{knowsCRC: true, flips: 1}, CheckedByStore, "both md5 both crc"},
	} {
		s := mockS3(t, "https://127.0.0.1", "", c.server.serve)
		for range 3 {
			if err := putLarge(t, s, c.check); err != nil || !bytes.Equal(c.server.stored, largeObject) {
				t.Errorf("%s: error = %v and intact = %t, want nil and true", name, err, bytes.Equal(c.server.stored, largeObject))
			}
		}

		if got := strings.Join(c.server.requests, " "); got != c.want {
			t.Errorf("%s: checksums = %q, want %q", name, got, c.want)
		}
	}
}

func TestAServerThatStopsReturningTheCRCKeepsNoDamagedObject(t *testing.T) {
	server := &checksumServer{knowsCRC: true}
	s := mockS3(t, "https://127.0.0.1", "", server.serve)
	if err := putLarge(t, s, CheckedByStore); err != nil {
		t.Fatal(err)
	}

	server.knowsCRC = false
	server.flips = 1
	if err := putLarge(t, s, CheckedByStore); err != nil || !bytes.Equal(server.stored, largeObject) {
		t.Errorf("error = %v after the requests %v, want nil and an intact object", err, server.requests)
	}

	server.flips = attempts + 1
	if err := putLarge(t, s, CheckedByStore); err == nil || !strings.Contains(err.Error(), "Content-Md5") || !bytes.Equal(server.stored, largeObject) {
		t.Errorf("error = %v after the requests %v, want a Content-Md5 mismatch and an intact object", err, server.requests)
	}
}

func TestOnlyAnObjectThatIsReadBackGoesWithoutAnMD5(t *testing.T) {
	var got bool
	for _, s := range mockStores(t, func(w http.ResponseWriter, r *http.Request) {
		got = false
		for name := range r.Header { // Azure's library does not canonicalize it
			got = got || strings.EqualFold(name, "Content-MD5")
		}
		reject(w, http.StatusConflict, "Conflict")
	}) {
		for check, want := range map[Check]bool{CheckedByStore: true, WillBeReadBack: false} {
			if _ = putLarge(t, s, check); got != want {
				t.Errorf("%T: MD5 with check %d = %t, want %t", s, check, got, want)
			}
		}
	}
}
