package ui

import (
	"context"
	"errors"
	"hash/fnv"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode"

	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// reverifyAfter bounds how long a session outlives its password. A change is never made with an old one.
	reverifyAfter = 5 * time.Second
	// reauthorizeAfter is longer, because any broker may get that request, and a hung one holds up the page.
	reauthorizeAfter = time.Minute
	verifyTimeout    = 15 * time.Second
	// failedLoginDelay slows down guessing. Brokers cannot, since they see only the UI's address.
	failedLoginDelay = time.Second
	loginQueues      = 16
	maxLoginBytes    = 8 << 10
)

var (
	errWrongPassword = &problem{status: http.StatusUnauthorized, Message: "The user name or password is wrong."}
	errSessionEnded  = &problem{status: http.StatusUnauthorized, Message: "The session has ended. Sign in again."}
)

// logIn is the only API request that needs no Authorization header.
func (s *Server) logIn(w http.ResponseWriter, r *http.Request) {
	var in struct{ User, Password string }
	err := rejectForeignPost(r)
	if err == nil {
		err = decodeBody(w, r, maxLoginBytes, &in)
	}
	if err != nil {
		explain(err).send(w)
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	var token string
	err = s.loginQueue(r.RemoteAddr).Do(ctx, func() (err error) {
		// Hanging up must not shorten the delay.
		ctx := context.WithoutCancel(ctx)
		token, err = s.openSession(ctx, in.User, in.Password)
		if errors.Is(err, errWrongPassword) {
			// Not the name, since people type their password there by mistake.
			s.rejections.Warn("web UI rejected a login", "remote", r.RemoteAddr)
			pacing.Sleep(ctx, failedLoginDelay)
		}
		return err
	})
	if err != nil {
		explain(err).send(w)
		return
	}

	s.log.Info("web UI login", "user", in.User, "remote", r.RemoteAddr)
	sendJSON(w, http.StatusOK, map[string]string{"token": token})
}

// loginQueue makes the logins from one host take turns, without keeping any state for the host.
func (s *Server) loginQueue(remote string) semaphore.Semaphore {
	host, _, _ := net.SplitHostPort(remote)
	hash := fnv.New32a()
	hash.Write([]byte(host))
	return s.logins[hash.Sum32()%loginQueues]
}

func (s *Server) openSession(ctx context.Context, user, password string) (token string, err error) {
	if user == "" || password == "" || strings.ContainsFunc(user+password, unicode.IsControl) {
		return "", errWrongPassword
	}
	id, err := newIdentity(s.options.asUser(user, password))
	if err != nil {
		return "", err
	}
	opened := &session{identity: id, user: user, verifying: semaphore.New(1)}
	if err := opened.verify(ctx, 0); err != nil {
		return "", err
	}
	return s.sessions.add(opened), nil
}

// verify logs in on a new connection, unless that was done within maxAge.
func (s *session) verify(ctx context.Context, maxAge time.Duration) error {
	return s.verifying.Do(ctx, func() error {
		if time.Since(s.verified) < maxAge {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
		defer cancel()
		k, err := kgo.NewClient(s.kafkaOptions...)
		if err != nil {
			return err
		}
		defer k.Close()
		metadata := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		_, err = metadata.RequestWith(ctx, k)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return errWrongPassword
		}
		if err != nil {
			return err
		}
		s.verified = time.Now()
		if time.Since(s.authorized) >= reauthorizeAfter {
			s.altersCluster.Store(mayAlterCluster(ctx, k))
			s.authorized = time.Now()
		}
		return nil
	})
}

// mayAlterCluster is false if the cluster does not say, as Kafka before 2.8 cannot.
func mayAlterCluster(ctx context.Context, k *kgo.Client) bool {
	rights, err := acls.ClusterRights(ctx, k)
	return err == nil && rights.Has(acl.Describe) && rights.Has(acl.Alter)
}

// explainToUser adapts the error of a session's request, and ends the session if its password no longer works.
func (s *Server) explainToUser(of *session, err error) *problem {
	if errors.Is(err, errWrongPassword) || errors.Is(err, kerr.SaslAuthenticationFailed) {
		s.log.Info("web UI ended a session whose password no longer works", "user", of.user)
		s.sessions.end(of)
		return errSessionEnded
	}
	p := *explain(err)
	if p.status == http.StatusForbidden && strings.Contains(p.Hint, credentialsOption) {
		p.Message = strings.Replace(p.Message, "The UI's principal", "User:"+of.user, 1)
		p.Hint = "Ask an administrator to grant User:" + of.user + " access. " + aclHelp
	}
	return &p
}

// logOut succeeds without a session too, since the browser then has nothing to forget.
func (s *Server) logOut(w http.ResponseWriter, r *http.Request) {
	if err := rejectForeignPost(r); err != nil {
		explain(err).send(w)
		return
	}
	if ended := s.sessions.find(r.Header.Get("Authorization")); ended != nil {
		s.sessions.end(ended)
		s.log.Info("web UI logout", "user", ended.user, "remote", r.RemoteAddr)
	}
	sendJSON(w, http.StatusOK, struct{}{})
}
