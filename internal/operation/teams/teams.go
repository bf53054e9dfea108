// Package teams reads what the brokers know of teams, for barnabas teams and the web UI. None of its
// requests is ever denied: a broker leaves out what the caller may not see.
package teams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Listing is the teams that the caller may see.
type Listing struct {
	Teams []adminreq.Team `json:"teams"`
	// Warnings say why figures are adminreq.Unknown.
	Warnings []string `json:"warnings"`
}

// Names returns the teams without their figures, from one broker's memory. Kafka and earlier releases have none.
func Names(ctx context.Context, broker kmsg.Requestor) ([]adminreq.Team, error) {
	teams, err := ask(ctx, broker, adminreq.TeamsRequest{})
	if errors.Is(err, command.ErrUnsupported) {
		return []adminreq.Team{}, nil
	}
	return teams, err
}

// OwnerOf returns nil for a topic that has no team, or that the caller may not describe.
func OwnerOf(ctx context.Context, broker kmsg.Requestor, topic string) (owner *adminreq.Owner, err error) {
	err = command.Call(ctx, broker.Request, adminreq.OwnerCommand, topic, &owner)
	if errors.Is(err, command.ErrUnsupported) {
		return nil, nil
	}
	return owner, err
}

// List returns the teams with their figures, for which it gives the brokers the timeout. A sum that lacks a
// broker's share is unknown, so that no team seems to use less than it does.
func List(ctx context.Context, k *kgo.Client, timeout time.Duration) (Listing, error) {
	responder, _, err := clientconn.FindResponder(ctx, k, clientconn.NewBrokersRequest())
	if err != nil {
		return Listing{}, err
	}
	l := Listing{Warnings: []string{}}
	if l.Teams, err = Names(ctx, responder); err != nil || len(l.Teams) == 0 {
		return l, err
	}
	brokers, err := operation.AllBrokers(ctx, responder)
	if err != nil {
		return Listing{}, err
	}

	asking, cancel := context.WithTimeout(ctx, timeout+clientconn.NetworkTime(k))
	defer cancel()
	var totals []adminreq.Team
	var totalsErr error
	var asked sync.WaitGroup
	asked.Go(func() { totals, totalsErr = ask(asking, responder, adminreq.TeamsRequest{Totals: true}) })
	shares, errs := operation.AskAll(brokers, func(b kmsg.DescribeClusterResponseBroker) ([]adminreq.Team, error) {
		if b.IsFenced {
			return nil, errors.New("it is down")
		}
		return ask(asking, k.Broker(int(b.NodeID)), adminreq.TeamsRequest{Usage: true})
	})
	asked.Wait()

	if totalsErr != nil {
		l.Warnings = append(l.Warnings, fmt.Sprintf("The partitions and reserved bytes could not be read: %v.", totalsErr))
	}
	for i, err := range errs {
		if err != nil {
			l.Warnings = append(l.Warnings, fmt.Sprintf("Broker %d did not report its stored bytes and rates: %v.", brokers[i].NodeID, err))
		}
	}
	for i := range l.Teams {
		addFigures(&l.Teams[i], totals, shares)
	}
	return l, ctx.Err()
}

func ask(ctx context.Context, broker kmsg.Requestor, request adminreq.TeamsRequest) (teams []adminreq.Team, err error) {
	err = command.Call(ctx, broker.Request, adminreq.TeamsCommand, request, &teams)
	return teams, err
}

// addFigures gives a team its totals, and the sum of each broker's share.
func addFigures(t *adminreq.Team, totals []adminreq.Team, shares [][]adminreq.Team) {
	blank := *t
	find := func(teams []adminreq.Team) adminreq.Team {
		if i := slices.IndexFunc(teams, func(other adminreq.Team) bool { return other.Name == blank.Name }); i >= 0 {
			return teams[i]
		}
		return blank
	}

	*t = find(totals)
	t.StoredBytes, t.BytesIn, t.BytesOut = 0, 0, 0
	for _, ofBroker := range shares {
		share := find(ofBroker)
		t.StoredBytes = adminreq.Sum(t.StoredBytes, share.StoredBytes)
		t.BytesIn = adminreq.Sum(t.BytesIn, share.BytesIn)
		t.BytesOut = adminreq.Sum(t.BytesOut, share.BytesOut)
	}
}
