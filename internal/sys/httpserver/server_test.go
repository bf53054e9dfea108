package httpserver

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"barnabas/internal/sys/admission"
)

// lines receives each line of a log.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func start(t *testing.T, handler http.HandlerFunc) (s *Server, address string, logged lines) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	logged = make(lines, 16)
	logger := slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelError}))
	s = Start(listener, Options{Name: "test", Handler: handler, Admission: admission.New(logger), Logger: logger})
	t.Cleanup(func() { s.Close(0) })
	return s, listener.Addr().String(), logged
}

// status returns 0 if there is no response.
func status(address string) int {
	response, err := http.Get("http://" + address)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func TestOnlyItsSizeLimitsAHeader(t *testing.T) {
	_, address, _ := start(t, func(http.ResponseWriter, *http.Request) {})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
	if err != nil {
		t.Fatal(err)
	}
	for range http.DefaultMaxHeaderValueCount + 1 {
		request.Header.Add("Tag", "a")
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("status = %d, want 200", response.StatusCode)
	}
}

func TestAPanicIsLoggedAsAnError(t *testing.T) {
	_, address, logged := start(t, func(http.ResponseWriter, *http.Request) { panic("the cause") })
	if got := status(address); got != 0 {
		t.Fatalf("status = %d, want no response", got)
	}

	// The server logs before it closes the connection.
	select {
	case line := <-logged:
		if !strings.Contains(line, "the cause") || !strings.Contains(line, "server=test") {
			t.Errorf("log = %s, want the cause and the server's name", line)
		}
	default:
		t.Error("log has no error, want the panic")
	}
}

func TestCloseLetsARequestFinishWithinTheDrainTime(t *testing.T) {
	began, finish := make(chan struct{}), make(chan struct{})
	s, address, _ := start(t, func(w http.ResponseWriter, r *http.Request) {
		close(began)
		<-finish
		if r.Context().Err() != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	go func() {
		<-began
		s.Close(time.Hour)
	}()
	go func() {
		<-s.Done()
		close(finish)
	}()

	if got := status(address); got != http.StatusOK {
		t.Errorf("status = %d, want 200", got)
	}
}

func TestCloseCancelsARequestThatOutlastsTheDrainTime(t *testing.T) {
	began, canceled := make(chan struct{}), make(chan struct{})
	s, address, _ := start(t, func(_ http.ResponseWriter, r *http.Request) {
		close(began)
		<-r.Context().Done()
		close(canceled)
		panic(http.ErrAbortHandler)
	})
	go func() {
		<-began
		s.Close(time.Millisecond)
	}()

	if got := status(address); got != 0 {
		t.Errorf("status = %d, want no response", got)
	}
	<-canceled
}

func TestABodyIsAdmittedAsItArrives(t *testing.T) {
	const limit, budget = 4 * bodyStep, 3 * bodyStep
	sized := func(n int) io.Reader { return strings.NewReader(strings.Repeat("x", n)) }
	for name, c := range map[string]struct {
		body     io.Reader
		declared int64
		admitted int64
		err      error
	}{
		"empty":              {sized(0), 0, 0, nil},
		"of unknown length":  {sized(budget), -1, budget, nil},
		"over the budget":    {sized(budget + 1), -1, budget, ErrNotAdmitted},
		"declared too large": {sized(1), limit + 1, 0, ErrTooLarge},
		"broken off":         {io.MultiReader(sized(5), iotest.ErrReader(io.ErrUnexpectedEOF)), limit, 5, io.ErrUnexpectedEOF},
	} {
		var admitted int64
		body, err := ReadBody(c.body, c.declared, limit, func(n int64) bool {
			if admitted+n > budget {
				return false
			}
			admitted += n
			return true
		})
		if !errors.Is(err, c.err) || admitted != c.admitted || err == nil && int64(len(body)) != admitted {
			t.Errorf("%s: read %d bytes, admitted %d, error %v; want %d admitted and error %v", name, len(body), admitted, err, c.admitted, c.err)
		}
	}

	if _, err := ReadBody(sized(limit+1), -1, limit, func(int64) bool { return true }); !errors.Is(err, ErrTooLarge) {
		t.Errorf("error of an undeclared body over the limit = %v, want %v", err, ErrTooLarge)
	}
}
