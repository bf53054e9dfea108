//go:build interop

package backup

import (
	"context"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAClientThatARestoreLetsInCannotCreateItsTopics(t *testing.T) {
	t.Parallel()
	store := []string{secret, "backup.storage.root=" + t.TempDir()}
	original := fixture.Init(t, 1, fixture.With(store...))
	original.Produce("orders", "a=1")
	original.Run("acls add --allow-principal User:app --producer --topic *")
	takeSnapshot(original.User)
	original.Node(1).Kill()

	restored := fixture.Init(t, 1, fixture.With("auto.create.topics.enable=true"))
	restored.Run("configs alter --entity-type users --entity-name app --add-config SCRAM-SHA-512=[password=secret]")
	app := restored.Login("app", "secret")
	client := app.Client()
	app.Eventually(func() error { return client.Ping(t.Context()) })
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	asking.Go(func() {
		for pace := time.Tick(2 * time.Millisecond); ctx.Err() == nil; <-pace {
			request := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
			_, _ = request.RequestWith(ctx, client.Broker(1)) // it is denied at first
		}
	})
	creating, stopCreating := context.WithCancel(ctx)
	defer stopCreating()
	admin := app.Admin()
	asking.Go(func() {
		for pace := time.Tick(2 * time.Millisecond); creating.Err() == nil; <-pace {
			_, _ = admin.CreateTopic(creating, 1, 1, nil, "orders") // likewise
		}
	})
	restored.Succeeds("restore --from "+fixture.PropertiesFile(t, store...), "It is a consistent cut")
	stopCreating()
	fixture.Equal(t, restored.Read("orders", 0), "0:a=1")
	restored.Fails("restore --from "+fixture.PropertiesFile(t, store...), "has finished copying topic orders")

	restored.Run("topics delete --topic orders")
	restored.Await("get-offsets --topic orders", "orders:0:0") // the reservation has ended
}
