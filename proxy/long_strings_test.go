package proxy

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy/filter"
)

// A filter can make a message impossible to encode. The client then gets an error, or its
// connection is closed with the reason in the log.
func TestFilterMakesStringTooLong(t *testing.T) {
	upstream := brokertest.Start(t).Addr()
	tooLong := strings.Repeat("x", math.MaxInt16+1)
	type request = kmsg.CreateTopicsRequest
	const closed = protocol.None
	for name, test := range map[string]struct {
		hook           filter.Hook
		direct, single protocol.Code
	}{
		"request": {filter.OnRequest(func(_ *filter.Exchange, q *request) (kmsg.Response, error) {
			q.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: tooLong}}
			return nil, nil
		}), closed, protocol.InvalidRequest},
		"response": {filter.OnResponse(func(_ *filter.Exchange, r *kmsg.CreateTopicsResponse) error {
			r.Topics[0].Topic = tooLong
			return nil
		}), closed, closed},
		"error message": {filter.OnRequest(func(*filter.Exchange, *request) (kmsg.Response, error) {
			return nil, filter.Refuse(protocol.PolicyViolation, tooLong)
		}), protocol.UnknownServerError, protocol.UnknownServerError},
		"own request": {filter.OnRequest(func(x *filter.Exchange, _ *request) (kmsg.Response, error) {
			return x.Ask(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &tooLong}}})
		}), closed, closed},
	} {
		t.Run(name, func(t *testing.T) {
			for single, want := range map[bool]protocol.Code{false: test.direct, true: test.single} {
				p, log := start(t, Cluster{Single: single, Filters: []filter.Filter{hooks{test.hook}}}, upstream)
				resp, err := dial(t, p.Addr()).try(&request{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t"}}})
				if (err != nil) != (want == closed) {
					t.Fatalf("single %v: got %v, %v", single, resp, err)
				}
				if want == closed {
					log.await(t, "a field is too long")
				} else if got := protocol.Code(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); got != want {
					t.Errorf("single %v: got %v, want %v", single, got, want)
				}
			}
		})
	}
}
