package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/permits"
	"weir/security/acl"
)

// askTimeout is how long a page waits for authorized operations. Without them it sends its requests, because
// it must also work while brokers do not respond.
const askTimeout = 2 * time.Second

// alwaysAttempted are pages that show nothing without one permission, but whose requests are optional elsewhere.
var alwaysAttempted = []string{"GET /brokers/cancel", "GET /brokers/{broker}", "GET /brokers/{broker}/remove", "GET /group/settings"}

// askFirst returns a page's request with a context in which the console skips the parts that the user may not see.
//
// Browsing leaves no denial in the audit trail, and attempts do: a page that is denied as a whole still sends its
// request, but no page links to it. Changes, downloads and streams are always attempted.
func (c *cluster) askFirst(r *http.Request) *http.Request {
	if r.Method == http.MethodPost || slices.Contains(alwaysAttempted, r.Pattern) {
		return r
	}
	return r.WithContext(permits.With(r.Context(), c.lacks))
}

// newLacks returns the test of one request for missing permissions.
func (c *cluster) newLacks(r *http.Request) permits.Lacks {
	if c.caller.Allows == nil && !c.isUnrestricted() {
		return c.askBrokers(r.PathValue("topic"))
	}
	return func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
		return !c.caller.May(acl.Operation(op), acl.Resource(kind), name)
	}
}

// linksCluster reports whether pages link to those that need a permission on the cluster.
func (c *cluster) linksCluster(op kmsg.ACLOperation) bool {
	return !c.lacks(op, kmsg.ACLResourceTypeCluster, acl.ClusterName)
}

// menu says which entries the menu omits.
type menu struct{ HideSecurity, HideQuotas bool }

// menuFor returns the menu of a page. Pages that must not wait for brokers repeat the last one.
func (c *cluster) menuFor(p *page) menu {
	if c.caller.Allows != nil || p.Section != "trace" && p.Status < http.StatusInternalServerError {
		c.lastMenu.Store(&menu{!c.linksCluster(kmsg.ACLOperationDescribe), !c.linksCluster(kmsg.ACLOperationDescribeConfigs)})
	}
	return *cmp.Or(c.lastMenu.Load(), &menu{})
}

// lacksOnGroup returns a test for the permissions that the user is known to lack on a group.
func (c *cluster) lacksOnGroup(ctx context.Context, g client.Group) func(kmsg.ACLOperation) bool {
	if c.caller.Allows != nil || c.isUnrestricted() {
		return func(op kmsg.ACLOperation) bool { return !c.caller.May(acl.Operation(op), acl.Group, g.ID) }
	}
	ask := sync.OnceValues(func() (client.Operations, error) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		return c.GroupOperations(ctx, g)
	})
	return func(op kmsg.ACLOperation) bool {
		allowed, err := ask()
		return err == nil && allowed.Lacks(op)
	}
}

// askBrokers returns a test that requests authorized operations once, when it first needs them. own is the
// topic of the page, or "". Brokers report only the operations on what the user may describe.
func (c *connection) askBrokers(own string) permits.Lacks {
	onCluster := sync.OnceValues(func() (client.Operations, error) {
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		return c.ClusterOperations(ctx)
	})
	onOwn := sync.OnceValue(func() map[string]client.Operations {
		return c.operationsOf([]kmsg.MetadataRequestTopic{{Topic: &own}})
	})
	onAll := sync.OnceValue(func() map[string]client.Operations { return c.operationsOf(nil) })
	lacksOnCluster := func(op kmsg.ACLOperation) bool {
		allowed, err := onCluster()
		return err == nil && allowed.Lacks(op)
	}
	return func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
		if kind != kmsg.ACLResourceTypeTopic {
			return kind == kmsg.ACLResourceTypeCluster && lacksOnCluster(op)
		}
		ask := onAll
		if name == own {
			ask = onOwn
		}
		visible := ask()
		if allowed, ok := visible[name]; ok {
			return allowed.Lacks(op)
		}
		// The topic is hidden, or does not exist. Only pages for those who see the cluster tell these apart.
		return visible != nil && (name == "__consumer_offsets" || lacksOnCluster(kmsg.ACLOperationDescribe))
	}
}

// operationsOf returns the authorized operations on those of the topics that are visible, or nil if they are
// unknown. nil stands for all topics.
func (c *connection) operationsOf(topics []kmsg.MetadataRequestTopic) map[string]client.Operations {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	resp, err := (&kmsg.MetadataRequest{Topics: topics, IncludeTopicAuthorizedOperations: true}).RequestWith(ctx, c.Client.Client)
	if err != nil {
		return nil
	}
	found := map[string]client.Operations{}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == 0 {
			found[*t.Topic] = client.Operations(t.AuthorizedOperations)
		}
	}
	return found
}

// groupLags is GroupLags without requests for groups that are listed, but that the user may not describe.
func (c *connection) groupLags(ctx context.Context, groups []client.Group) ([]client.GroupLag, error) {
	all := slices.Repeat([]client.GroupLag{{Err: kerr.GroupAuthorizationFailed}}, len(groups))
	var visible []client.Group
	var places []int
	for i, g := range groups {
		if !permits.LacksOnGroup(ctx, kmsg.ACLOperationDescribe, g.ID) {
			visible, places = append(visible, g), append(places, i)
		}
	}
	lags, err := c.GroupLags(ctx, visible)
	for i := range lags {
		all[places[i]] = lags[i]
	}
	return all, err
}
