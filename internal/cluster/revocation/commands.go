package revocation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/protocol/command"
)

// The commands, which any broker serves.
const (
	RevokeCommand = "users.revoke"
	StatusCommand = "users.revocation-status"
)

var (
	_ = command.Define[Request](command.Spec{
		Name: RevokeCommand, Access: command.Alter, Changes: true, Resource: "user",
		Summary: "Has every broker close the connections that used an earlier password of a user, and delete its delegation tokens.",
	})
	_ = command.Define[Request](command.Spec{
		Name: StatusCommand, Access: command.Describe,
		Summary: "Waits until a broker has applied all revocations, and says whether it logs in to other brokers as a user.",
	})
)

// Request is that of both commands.
type Request struct {
	User string `json:"user" audit:"resource"`
}

// Status is the response of a broker that has applied all revocations.
type Status struct {
	// InterBroker is whether the broker connects to the others with the user's password.
	InterBroker bool `json:"interBroker"`
	// Unregistered are the brokers that have left the metadata without a decommission. They may still have clients.
	Unregistered []int32 `json:"unregistered"`
}

// Handle adds the commands to a broker's.
func (s *Service) Handle(handlers command.Handlers) {
	command.Handle(handlers, RevokeCommand, s.serveRevoke)
	command.Handle(handlers, StatusCommand, s.serveStatus)
}

func (s *Service) serveRevoke(ctx context.Context, in Request) (done struct{}, err error) {
	switch {
	case in.User == "":
		return done, errors.New("the user name is missing")
	case s.o.LogsInAs(in.User):
		return done, fmt.Errorf("brokers log in to each other as %s, so revoking that user would disconnect them", in.User)
	}
	return done, s.store(ctx, in.User)
}

// RevokeDeleted revokes a user whose last password has been deleted. The user of a broker keeps its connections,
// because that broker could open no new one, and would be cut off from the others.
func (s *Service) RevokeDeleted(ctx context.Context, user string) error {
	if s.o.LogsInAs(user) || s.o.PeerLogsInAs(ctx, user) {
		s.o.Logger.Warn("deleted the last password of a user that brokers log in with; its connections stay open", "user", user)
		return nil
	}
	if err := s.store(ctx, user); err != nil {
		return fmt.Errorf("the password is deleted, but its connections and tokens may remain: %w", err)
	}
	return nil
}

func (s *Service) serveStatus(ctx context.Context, in Request) (Status, error) {
	status := Status{InterBroker: s.o.LogsInAs(in.User), Unregistered: s.unregistered(ctx)}
	return status, s.CatchUp(ctx)
}

// unregistered leaves out the brokers that were decommissioned: they are cordoned, and have no replicas.
func (s *Service) unregistered(ctx context.Context) (ids []int32) {
	cluster := s.o.Metadata.Cluster()
	for _, b := range s.o.Metadata.Fenced(cluster) {
		ids = append(ids, b.ID)
	}
	const nobody = -1
	for _, b := range cluster.Others(nobody).Brokers {
		if cluster.Broker(b.ID) != nil || slices.Contains(ids, b.ID) {
			continue
		}
		// In doubt the broker is named, since it may have clients.
		if cordoned, err := s.o.Cordoned(ctx, b.ID); err != nil || !cordoned {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
