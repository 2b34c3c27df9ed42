package proxy

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/syserr"
	"weir/protocol/response"
)

// topicsLimit is how long ListTopics waits for each broker.
const topicsLimit = 10 * time.Second

// ListTopics returns the sorted names of the topics behind the filters of a cluster, also those of its routes.
// It has only the topics that the proxy's own user may describe.
func ListTopics(ctx context.Context, v Cluster) (topics []string, err error) {
	names, err := newTopicNames(v.Routes)
	if err != nil {
		return nil, err
	}
	sites := []*Cluster{v.withAnyLogin()}
	for i := range v.Routes {
		sites = append(sites, v.Routes[i].upstream(&v))
	}
	for site, config := range sites {
		var found []kmsg.MetadataResponseTopic
		for _, addr := range config.Upstream {
			if found, err = askTopics(ctx, config, addr); err == nil {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		for _, t := range found {
			if name, ok := names.clientName(site, *t.Topic); ok {
				topics = append(topics, name)
			}
		}
	}
	slices.Sort(topics)
	return topics, nil
}

// askTopics asks one broker for all topics of its cluster.
func askTopics(ctx context.Context, v *Cluster, addr string) ([]kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, topicsLimit)
	defer cancel()
	dial, err := Dialer(*v)
	if err != nil {
		return nil, err
	}
	nc, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	q := &kmsg.MetadataRequest{Version: leastMetadataVersion}
	frame, err := encodeOwnRequest(q, 0)
	if err == nil {
		_, err = nc.Write(frame)
	}
	if err != nil {
		return nil, err
	}
	resp, err := response.Read(nc, q, 0, response.MaxSize)
	switch {
	case err == nil:
		return resp.(*kmsg.MetadataResponse).Topics, nil
	case ctx.Err() != nil:
		return nil, errors.New("no broker responded in time")
	case v.upstreamLogin() == nil && (errors.Is(err, io.EOF) || syserr.IsReset(err)):
		return nil, errors.New("the broker closed the connection: it probably requires SASL, and the proxy has no upstream-sasl")
	}
	return nil, err
}
