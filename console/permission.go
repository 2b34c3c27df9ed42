package console

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
)

// permissions has the permission that a user needs for each page, by the pattern of its address. If
// Kafka derives other permissions from this one, they are not listed.
var permissions = map[string]string{
	"POST /create":                                    "Create on the cluster or on the topic",
	"GET /topics/{topic}":                             "Read on the topic",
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
	"GET /brokers/{broker}":                           "DescribeConfigs on the cluster",
	"POST /brokers/{broker}":                          "AlterConfigs on the cluster",
	"GET /brokers/{broker}/remove":                    "Describe on the cluster",
	"POST /brokers/{broker}/remove":                   "Alter on the cluster",
	"POST /move":                                      "Alter on the cluster",
	"GET /group":                                      "Describe on the group",
	"GET /group/offsets":                              "Describe on the group",
	"GET /group/settings":                             "DescribeConfigs on the group",
	"POST /group/settings":                            "AlterConfigs on the group",
	"GET /users":                                      "Describe on the cluster",
	"POST /users":                                     "Alter on the cluster",
	"GET /users/new":                                  "Describe on the cluster",
	"POST /users/new":                                 "Alter on the cluster",
	"GET /quotas":                                     "DescribeConfigs on the cluster",
	"POST /quotas":                                    "AlterConfigs on the cluster",
	"GET /acls":                                       "Describe on the cluster",
	"POST /acls":                                      "Alter on the cluster",
}

// namePermission returns an error that names the permission which the user of a request lacks.
// Other errors stay as they are.
func namePermission(r *http.Request, err error) error {
	needed := permissions[r.Pattern]
	if r.Pattern == "POST /group" {
		needed = "Read on the group and on its topics"
		if r.PostFormValue("action") == "delete" {
			needed = "Delete on the group"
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
