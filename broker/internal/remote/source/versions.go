package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// ErrUnsupported is wrapped by the errors for what the source is too old to answer.
var ErrUnsupported = errors.New("the source cluster does not support the request")

// versionRange is a range of versions, inclusive.
type versionRange struct{ min, max int16 }

// versions are the API keys that a broker serves.
type versions map[int16]versionRange

// ours lists the requests that this package sends. All of them only read.
var ours = versions{
	int16(kmsg.Fetch):       {4, 17},
	int16(kmsg.ListOffsets): {2, 9},
	// Version 4 is the first that does not create the topics it asks for.
	int16(kmsg.Metadata): {4, 12},
	// Version 2 returns all offsets of a group. Version 10 has no names of topics.
	int16(kmsg.OffsetFetch): {2, 9},
	int16(kmsg.ListGroups):  {0, 5},
	int16(kmsg.ApiVersions): {0, 0},
	// Version 1 is the first that returns the epoch whose end it is.
	int16(kmsg.OffsetForLeaderEpoch): {1, 4},
	int16(kmsg.DescribeConfigs):      {0, 4},
}

// choose returns the newest version of an API that a broker and this package know, up to limit.
func (v versions) choose(key, limit int16) (int16, error) {
	own, ok := ours[key]
	if !ok {
		return 0, fmt.Errorf("a read-only client must not send API key %d", key)
	}
	its, ok := v[key]
	version := min(own.max, its.max, limit)
	if !ok || version < own.min || version < its.min {
		api, _ := protocol.Lookup(key)
		return 0, fmt.Errorf("%s: %w", api.Name, ErrUnsupported)
	}
	return version, nil
}

// noLimit is for choose.
const noLimit = 1<<15 - 1

// version returns the version in which a broker gets a request.
func (c *Client) version(ctx context.Context, broker int32, key int16) (int16, error) {
	v, err := c.versionsFrom(ctx, broker)
	if err != nil {
		return 0, err
	}
	return v.choose(key, noLimit)
}

// versionsFrom returns the versions that a broker serves. It asks once for each connection.
func (c *Client) versionsFrom(ctx context.Context, broker int32) (versions, error) {
	c.mu.Lock()
	v := c.versions[broker]
	c.mu.Unlock()
	if v != nil {
		return v, nil
	}
	// All releases answer version 0.
	resp, err := c.send(ctx, broker, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.ApiVersionsResponse)
	if code := protocol.Code(r.ErrorCode); code != protocol.None {
		return nil, fmt.Errorf("ApiVersions: %w", code)
	}
	v = versions{}
	for _, k := range r.ApiKeys {
		v[k.ApiKey] = versionRange{k.MinVersion, k.MaxVersion}
	}
	c.mu.Lock()
	c.versions[broker] = v
	c.mu.Unlock()
	return v, nil
}
