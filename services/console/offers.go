package console

import (
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/security/acl"
)

// withheld returns the classes of a page's body that hide the changes which the user is known to lack a permission
// for: see static/offers.css. They are only a courtesy. The brokers decide, and what is unknown is offered.
func (c *cluster) withheld(r *http.Request, p *page) string {
	if refreshes(r) || p.Status >= http.StatusInternalServerError || c.config.ReadOnly || c.isUnrestricted() {
		return ""
	}
	var classes []string
	withhold := func(class string, lacks bool) {
		if lacks {
			classes = append(classes, "no-"+class)
		}
	}
	onCluster := func(op kmsg.ACLOperation) bool { return !c.linksCluster(op) }
	onEveryTopic := func(op acl.Operation) bool { return !c.caller.May(op, acl.SomeTopic, "") }
	switch topic, name := r.PathValue("topic"), r.URL.Query().Get("name"); {
	case p.Section == "topics":
		withhold("create", onEveryTopic(acl.Create) && onCluster(kmsg.ACLOperationCreate))
		withhold("copy", onEveryTopic(acl.Write))
		if topic == "" {
			break
		}
		onTopic := func(op kmsg.ACLOperation) bool { return c.lacks(op, kmsg.ACLResourceTypeTopic, topic) }
		withhold("write", onTopic(kmsg.ACLOperationWrite))
		withhold("alter", onTopic(kmsg.ACLOperationAlter))
		withhold("configure", onTopic(kmsg.ACLOperationAlterConfigs))
		withhold("move", onCluster(kmsg.ACLOperationAlter))
		withhold("trim", onTopic(kmsg.ACLOperationDelete))
		lacks, isCertain := c.lacksDelete(topic)
		// Brokers report Alter for a user with All on the cluster.
		withhold("delete", lacks && (isCertain || onCluster(kmsg.ACLOperationAlter)))
	case p.Section == "groups":
		if group, ok := p.Data.(*groupPage); ok {
			withhold("alter", group.lacks(kmsg.ACLOperationRead))
			withhold("delete", group.lacks(kmsg.ACLOperationDelete))
		} else if configs, ok := p.Data.(*groupSettingsPage); ok {
			withhold("configure", configs.lacks(kmsg.ACLOperationAlterConfigs))
		}
	case p.Section == "schemas" && c.config.Registry != nil: // the broker's own treats a subject as a topic
		withhold("create", onEveryTopic(acl.Write))
		withhold("write", !c.caller.May(acl.Write, acl.Topic, name))
		withhold("delete", !c.caller.May(acl.Delete, acl.Topic, name))
		withhold("configure", !c.caller.May(acl.AlterConfigs, acl.Topic, name))
	case p.Section == "schemas":
		for _, class := range []string{"create", "write", "delete", "configure"} {
			withhold(class, c.guardsRegistry() && onCluster(kmsg.ACLOperationAlter))
		}
	case p.Section == "brokers", p.Section == "users", p.Section == "acls", p.Section == "quotas":
		withhold("alter", onCluster(kmsg.ACLOperationAlter))
		withhold("move", onCluster(kmsg.ACLOperationAlter))
		withhold("configure", onCluster(kmsg.ACLOperationAlterConfigs))
	}
	return strings.Join(classes, " ")
}

// errLacksDelete replaces a plan that the brokers would certainly deny.
var errLacksDelete = &failure{http.StatusForbidden, "Your user lacks Delete on the topic."}

// lacksDelete reports whether the user may not delete a topic. Delete on the cluster also allows that, though not the
// deletion of records. Brokers do not report it, so only a console with their authorizer is certain.
func (c *cluster) lacksDelete(topic string) (lacks, isCertain bool) {
	lacks = c.lacks(kmsg.ACLOperationDelete, kmsg.ACLResourceTypeTopic, topic) && !c.linksCluster(kmsg.ACLOperationDelete)
	return lacks, c.caller.Allows != nil
}
