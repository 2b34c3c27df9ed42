package kafkadata

import (
	"fmt"
	"strings"

	"weir/internal/text/remedy"
)

// checkDroppedACLs returns an error if a first start on the data of a ZooKeeper broker would open the
// topics that its ACLs protect. The directories do not show whether it had any.
func (c *Config) checkDroppedACLs(path string) error {
	const allowEveryone, confirmation = "allow.everyone.if.no.acl.found", "kafka.data.drop.acls"
	s := c.Settings
	hasAuthorizer := strings.TrimSpace(s.String("authorizer.class.name")) != ""
	if !hasAuthorizer || c.KeepsOwn { // those commands serve no clients
		return nil
	}
	isOpen := strings.EqualFold(strings.TrimSpace(s.Other(allowEveryone)), "true")
	if isOpen && !s.Bool(confirmation) {
		return remedy.With(fmt.Errorf("%s contains data of a ZooKeeper-based broker, whose ACLs Weir cannot take over, so "+
			"%s=true would open every topic to every client: start with %[2]s=false and a user in super.users, create the "+
			"ACLs as that user, and then return to true. If you need no ACLs, start with %s=true", path, allowEveryone, confirmation),
			remedy.Set{When: "To admit only the users in super.users until they have created the ACLs again", Key: allowEveryone, Value: "false"},
			remedy.Set{When: "If every client may access every topic", Key: confirmation, Value: "true"})
	}
	c.Log.Warn("Kafka's ACLs are stored in ZooKeeper, so this broker has none until you create them again", allowEveryone, isOpen)
	return nil
}
