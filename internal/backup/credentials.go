package backup

import (
	"context"
	"errors"
	"sync"
	"time"
)

// handOutTimeout bounds the wait for a broker. One that misses it reports errNoCredentials until a later poll.
const handOutTimeout = 2 * time.Second

var errNoCredentials = errors.New("this broker lacks the properties of --from, which are kept only in memory; " +
	"a running restore command supplies them within seconds, so repeat the command if it has ended")

// Credentials holds the properties of restore --from. They open another cluster's backup, so they are
// never stored: the controller hands them to all brokers each time the command polls. The zero value is empty.
type Credentials struct {
	byLink sync.Map // map[string]string by link name
}

// credentialsRequest without properties makes a broker forget them.
type credentialsRequest struct {
	Link       string
	Properties map[string]string
}

func (c *Credentials) serve(_ context.Context, q credentialsRequest) (struct{}, error) {
	if len(q.Properties) == 0 {
		c.byLink.Delete(q.Link)
	} else {
		c.byLink.Store(q.Link, q.Properties)
	}
	return struct{}{}, nil
}

func (c *Credentials) of(link string) map[string]string {
	found, _ := c.byLink.Load(link)
	properties, _ := found.(map[string]string)
	return properties
}

// handOut sends the credentials of a restore with --from to the live brokers, which need them to read the store.
// Empty properties make the brokers forget them. Failed requests are ignored.
func (r *restorer) handOut(ctx context.Context, q *RestoreRequest, properties map[string]string) {
	if len(q.Properties) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOutTimeout)
	defer cancel()
	request := credentialsRequest{q.link().Link.Name, properties}
	var calls sync.WaitGroup
	for _, b := range r.o.Metadata.Cluster().Brokers {
		calls.Go(func() { _ = r.o.call(ctx, b.ID, credentialsCommand, request, &struct{}{}) })
	}
	calls.Wait()
}
