package console

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/audit"
	"weir/security/acl"
	"weir/security/web"
)

// permissions has the permission that a user needs for each page, by the pattern of its address. If
// Kafka derives other permissions from this one, they are not listed.
var permissions = map[string]string{
	"POST /create":        "Create on the cluster or on the topic",
	"GET /topics/{topic}": "Read on the topic",
	"GET /topics/{topic}/{partition}/{offset}":        "Read on the topic",
	"GET /topics/{topic}/{partition}/{offset}/{part}": "Read on the topic",
	"GET /topics/{topic}/file":                        "Read on the topic",
	"GET /topics/{topic}/produce":                     "Read on the topic",
	"POST /topics/{topic}/produce":                    "Write on the topic",
	"POST /topics/{topic}/import":                     "Write on the topic",
	"POST /topics/{topic}/partitions":                 "Alter on the topic",
	"GET /topics/{topic}/settings":                    "DescribeConfigs on the topic",
	"POST /topics/{topic}/settings":                   "AlterConfigs on the topic",
	"POST /topics/{topic}/empty":                      "Delete on the topic",
	"POST /topics/{topic}/delete":                     "Delete on the topic",
	"POST /brokers":                                   "Alter on the cluster",
	"GET /brokers/cancel":                             "Describe on the cluster",
	"GET /brokers/{broker}":                           "DescribeConfigs on the cluster",
	"POST /brokers/{broker}":                          "AlterConfigs on the cluster",
	"GET /brokers/{broker}/remove":                    "Describe on the cluster",
	"POST /brokers/{broker}/remove":                   "Alter on the cluster",
	"POST /move":                                      "Alter on the cluster",
	"GET /group":                                      "Describe on the group",
	"GET /group/offsets":                              "Describe on the group",
	"GET /group/delete":                               "Describe on the group",
	"GET /group/settings":                             "DescribeConfigs on the group",
	"POST /group/settings":                            "AlterConfigs on the group",
	"GET /users":                                      "Describe on the cluster",
	"POST /users":                                     "Alter on the cluster",
	"GET /users/new":                                  "Describe on the cluster",
	"POST /users/new":                                 "Alter on the cluster",
	"GET /users/delete":                               "Describe on the cluster",
	"GET /quotas/delete":                              "DescribeConfigs on the cluster",
	"GET /quotas":                                     "DescribeConfigs on the cluster",
	"POST /quotas":                                    "AlterConfigs on the cluster",
	"GET /acls":                                       "Describe on the cluster",
	"GET /acls/delete":                                "Describe on the cluster",
	"POST /acls":                                      "Alter on the cluster",
}

// namePermission returns an error that names the permission which the user of a request lacks.
// Other errors stay as they are.
func namePermission(r *http.Request, err error) error {
	needed := permissions[r.Pattern]
	if r.Pattern == "POST /group" {
		needed = "Read on the group and on its topics"
		switch r.PostFormValue("action") {
		case "delete":
			needed = "Delete on the group"
		case "delete-offsets":
			needed = "Delete on the group or Read on the topic"
		}
	}
	if needed == "" || !client.IsDenied(err) {
		return err
	}
	return &failure{http.StatusForbidden, "Your user lacks " + needed + "."}
}

// seesAllGroups reports whether the list of groups is complete. For a user without Describe on the
// cluster, brokers leave out the groups that the user may not describe.
func (c *cluster) seesAllGroups(ctx context.Context) bool {
	allowed, err := c.ClusterOperations(ctx)
	return err != nil || !allowed.Lacks(kmsg.ACLOperationDescribe)
}

// isUnrestricted reports whether the user is an anonymous visitor of a broker without an authorizer.
func (c *cluster) isUnrestricted() bool { return c.config.isUnrestricted(c.caller) }

func (c Config) isUnrestricted(who *web.Caller) bool {
	return c.Gate != nil && who.Allows == nil && who.Principal == web.Anonymous
}

// clusterAllows asks a broker whether the user has a permission on the cluster. That logs no denial.
func (c *connection) clusterAllows(ctx context.Context, operation kmsg.ACLOperation) (bool, error) {
	allowed, err := c.ClusterOperations(ctx)
	return err == nil && allowed&(1<<operation) != 0, err
}

// altersCluster reports whether the user has Alter on the cluster. In a broker it needs no request, so
// it also works while the cluster does not respond.
func (c *cluster) altersCluster(ctx context.Context) (bool, error) {
	if c.caller.Allows != nil || c.isUnrestricted() {
		return c.caller.May(acl.Alter, acl.Cluster, acl.ClusterName), nil
	}
	return c.clusterAllows(ctx, kmsg.ACLOperationAlter)
}

// mayRead returns a check for watch that fails if the user is known to lack Read on a request's topic.
// Brokers check each fetch, but an idle or blocked response sends none.
func (c *cluster) mayRead(r *http.Request) func(context.Context) error {
	topic := r.PathValue("topic")
	return func(ctx context.Context) error {
		lacks := !c.caller.May(acl.Read, acl.Topic, topic)
		if c.caller.Allows == nil && !c.isUnrestricted() {
			allowed, err := c.TopicOperations(ctx, topic)
			lacks = client.IsDenied(err) || err == nil && allowed.Lacks(kmsg.ACLOperationRead)
		}
		if lacks {
			return c.deny("Read", "Topic:"+topic, "Your user lacks Read on the topic.")
		}
		return nil
	}
}

// service names the console in the audit log.
const service = audit.Console

func (c *cluster) event(operation, resource string) audit.Event {
	return audit.Event{Principal: c.caller.Principal, Address: c.caller.Address, Listener: service,
		Operation: operation, Resource: resource, Request: c.request, Service: service}
}

// deny logs a denial by the console itself, and returns its error.
func (c *cluster) deny(operation, resource, why string) error {
	e := c.event(operation, resource)
	e.Reason = why
	c.config.Audit.Denied(e)
	return &failure{http.StatusForbidden, why}
}
