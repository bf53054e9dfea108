package server

import (
	"barnabas/internal/api"
	"barnabas/internal/sys/admission"
)

// largestKept is the largest response buffer that is reused.
const largestKept = 64 << 10

// request is an api.Request with the server's state. It is recycled once its response
// is sent.
type request struct {
	api.Request
	s             *Server
	c             *conn
	frame         *buffer         // nil once released
	size          int             // of the frame
	reuse         bool            // the frame's buffer may return to the pool
	claim         admission.Claim // of the frame and the decoded request
	responseClaim admission.Claim
	api           *api.API
	ended         timing
	prompt        bool // its response waited for nothing; guarded by conn.mu
	next          *request
	inHandler     bool // its handler has not returned yet; guarded by conn.mu
	done          bool // guarded by conn.mu
	panicked      bool // its handler panicked; guarded by conn.mu
	counted       int  // its share of conn.mu.bytes; guarded by conn.mu

	finish, release func(*api.Request)
	resume          func(*api.Request, func(*api.Request))
}

// releaseFrame releases the frame's memory early.
func (r *request) releaseFrame() {
	if r.frame == nil {
		return
	}
	if r.reuse {
		putBuffer(r.frame)
	}
	r.frame = nil
	r.claim.Release()
	r.c.mu.Lock()
	r.c.mu.bytes -= r.counted
	r.counted = 0
	r.c.mu.Unlock()
}

// responseSize returns the bytes of the response, with its size field.
func (r *request) responseSize() int {
	n := len(r.W.B)
	for i := range r.Inserts {
		n += r.Inserts[i].Len()
	}
	return n
}

// recycle returns the request to the pool. No reference to it may remain.
func (r *request) recycle() {
	if r.frame != nil && r.reuse {
		putBuffer(r.frame)
	}
	r.frame = nil
	r.claim.Release()
	r.responseClaim.Release()
	for i := range r.Inserts {
		r.Inserts[i].Release()
	}
	clear(r.Inserts)
	w := r.W.B[:0]
	if cap(w) > largestKept {
		w = nil
	}
	inserts := r.Inserts[:0]
	r.Request = api.Request{Inserts: inserts}
	r.W.B = w
	s := r.s
	r.ended, r.prompt = timing{}, false
	r.c, r.next, r.inHandler, r.done, r.reuse, r.counted = nil, nil, false, false, false, 0
	s.requests.Put(r)
}
