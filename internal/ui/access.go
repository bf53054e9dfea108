package ui

import (
	"net/http"
	"strings"

	"barnabas/internal/sys/httpserver"
	"barnabas/internal/weblogin"
)

// Trusted Types without a policy make the browser reject every string-to-markup call.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// guard sets the security headers and checks Host.
func (s *Server) guard(next http.Handler) http.HandlerFunc {
	port := s.options.port()
	names := append([]string{port.Host()}, port.AllowedHosts...)
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if !httpserver.HasListedHost(r, names, !port.Local()) {
			http.Error(w, "This host name is not allowed. Add it to --allowed-hosts or ui.allowed.hosts.", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	}
}

var (
	errCrossOrigin = &problem{http.StatusForbidden, "Cross-origin request rejected.", "A reverse proxy must pass on the browser's Host header."}
	errNotJSON     = &problem{status: http.StatusUnsupportedMediaType, Message: "Content-Type must be application/json."}
)

// authorize checks the origin, the token or session, and the right to write. It passes on the
// session, which is nil for a request that acts as the UI's own principal.
func (s *Server) authorize(next func(http.ResponseWriter, *http.Request, *session)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !httpserver.SameOrigin(r) {
			errCrossOrigin.send(w)
			return
		}
		write := r.Method != http.MethodGet && r.Method != http.MethodHead
		session, err := s.findSession(r.Header.Get("Authorization"))
		switch {
		case err != nil:
			explain(err).send(w)
		case session == nil && !s.hasToken(r):
			s.challenge(w, r)
		case write && !s.options.AllowWrites && r.URL.Path != checkSchemaPath:
			(&problem{http.StatusForbidden, "The UI is read-only.", "Start it with --allow-writes or ui.allow.writes=true."}).send(w)
		case write && !isJSON(r):
			errNotJSON.send(w)
		default:
			next(w, r, session)
		}
	}
}

// findSession returns the session of an Authorization header, or nil.
func (s *Server) findSession(authorization string) (*session, error) {
	if found := s.sessions.find(authorization); found != nil || s.signOn == nil {
		return found, nil
	}
	return s.resumeSignOn(authorization)
}

// challenge rejects a request, and tells the browser which ways there are to sign in.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request) {
	message := errSessionEnded.Message
	if s.token != "" {
		message = "The access token is missing or wrong."
		if r.Header.Get("Authorization") != "" {
			s.rejections.Warn("web UI rejected a wrong access token", "remote", r.RemoteAddr)
		}
	}

	response := map[string]any{"message": message, "hint": "", "login": s.options.takesPasswords(), "token": s.token != ""}
	if s.signOn != nil {
		response["signOn"] = true
	}
	w.Header().Set("WWW-Authenticate", "Bearer")
	sendJSON(w, http.StatusUnauthorized, response)
}

// isJSON reports whether the body has a type that no HTML form can send.
func isJSON(r *http.Request) bool {
	mediaType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	return mediaType == "application/json"
}

// rejectForeignPost is authorize for the requests that begin and end a session.
func rejectForeignPost(r *http.Request) error {
	switch {
	case !httpserver.SameOrigin(r):
		return errCrossOrigin
	case !isJSON(r):
		return errNotJSON
	}
	return nil
}

// hasToken reads a header. A cookie would also go to the host's other ports, and a
// URL into proxy logs.
func (s *Server) hasToken(r *http.Request) bool {
	if s.token == "" {
		return !s.options.Login
	}
	return weblogin.SameSecret(r.Header.Get("Authorization"), "Bearer "+s.token)
}
