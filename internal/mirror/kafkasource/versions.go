package kafkasource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// versionsInterval is how long the list of APIs is used. The source may get more by an upgrade.
const versionsInterval = time.Minute

type servedAPIs struct {
	list     []kmsg.ApiVersionsResponseApiKey
	at       time.Time
	barnabas bool
}

// serves reports whether the source has an API. Hosted services lack some of the administrative ones.
func (s *source) serves(ctx context.Context, key kmsg.Key) (bool, error) {
	return s.servesVersion(ctx, key, 0)
}

// servesVersion reports whether the source has an API in version least or later. It asks one broker, and
// caches the response for versionsInterval.
func (s *source) servesVersion(ctx context.Context, key kmsg.Key, least int16) (bool, error) {
	apis := s.apis.Load()
	if apis == nil || time.Since(apis.at) > versionsInterval {
		request := kmsg.NewPtrApiVersionsRequest()
		request.ClientSoftwareName = "barnabas"
		request.ClientSoftwareVersion = "mirror"
		response, err := request.RequestWith(ctx, s)
		if err == nil {
			err = sourceError(response.ErrorCode)
		}
		if err != nil {
			return false, err
		}
		apis = &servedAPIs{list: response.ApiKeys, at: time.Now()}
		response.UnknownTags.Each(func(tag uint32, _ []byte) { apis.barnabas = apis.barnabas || tag == wire.ExtensionTag })
		s.apis.Store(apis)
	}
	return slices.ContainsFunc(apis.list, func(api kmsg.ApiVersionsResponseApiKey) bool {
		return api.ApiKey == int16(key) && api.MaxVersion >= least
	}), nil
}

// Request sends a request to the source. It fails without sending if the source lacks the API, because the
// source might close the connection on such a request. ApiVersions and Metadata are sent without that check.
func (s *source) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	key := kmsg.Key(request.Key())
	if key == kmsg.ApiVersions || key == kmsg.Metadata {
		return s.Client.Request(ctx, request)
	}
	if err := s.require(ctx, key); err != nil {
		return nil, err
	}
	return s.Client.Request(ctx, request)
}

// require returns an error unless the source is known to serve an API.
func (s *source) require(ctx context.Context, key kmsg.Key) error {
	served, err := s.serves(ctx, key)
	switch {
	case served || err != nil:
		return err
	case key == kmsg.DescribeCluster: // which carries the commands
		return command.ErrUnsupported
	}
	return fmt.Errorf("%w %s", mirror.ErrNotServed, key.Name())
}

// negotiated sends each request in the newest version that its broker serves, up to the request's own.
type negotiated struct{ *peer.Conn }

func (n negotiated) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return n.RequestFor(ctx, func(versions *peer.Versions) (kmsg.Request, error) {
		version, err := versions.Best(request.Key(), request.GetVersion())
		request.SetVersion(version)
		return request, err
	})
}
