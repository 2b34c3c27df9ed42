package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// acls creates, describes or deletes ACLs for the episode's resources. All clients are anonymous.
func (e *episode) acls() {
	const (
		all      = kmsg.ACLOperationAll
		literal  = kmsg.ACLResourcePatternTypeLiteral
		prefixed = kmsg.ACLResourcePatternTypePrefixed
		match    = kmsg.ACLResourcePatternTypeMatch
	)
	name := pick(e, "t", "t0", "t1", "t2", "g", "g0", "g1", "x1")
	acl := fields{
		"ResourceType":        kmsg.ACLResourceTypeTopic,
		"ResourceName":        e.prefix + name,
		"ResourcePatternType": pick(e, literal, literal, prefixed),
		"Principal":           mostly(e, pick(e, "User:ANONYMOUS", "User:*"), "User:b", "Group:b", "b"),
		"Host":                mostly(e, pick(e, "*", "127.0.0.1"), "127.0.0.2", "127.0.0.0/8"),
		"PermissionType":      pick(e, allow, allow, allow, deny),
		"Operation": pick(e, all, all, all, kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDelete,
			kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs),
	}
	switch name[0] {
	case 'g':
		acl["ResourceType"] = kmsg.ACLResourceTypeGroup
	case 'x': // awaitMarkers must be able to describe the transaction
		acl["ResourceType"], acl["Principal"], acl["Host"], acl["PermissionType"] = kmsg.ACLResourceTypeTransactionalId, "User:*", "*", allow
		acl["Operation"] = pick(e, all, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe)
	}
	if e.oneIn(3) {
		e.change(kmsg.CreateACLs, fields{"Creations": mostly(e, []fields{acl}, []fields{acl, acl})})
		e.refreshTopics()
		return
	}
	filter := fields{
		"ResourceType":        acl["ResourceType"],
		"ResourceName":        acl["ResourceName"],
		"ResourcePatternType": pick(e, kmsg.ACLResourcePatternTypeAny, match, match, literal, prefixed),
		"Principal":           mostly[any](e, nil, acl["Principal"], ""),
		"Host":                mostly[any](e, nil, "*", ""),
		"PermissionType":      mostly(e, kmsg.ACLPermissionTypeAny, deny, allow),
		"Operation":           mostly(e, kmsg.ACLOperationAny, all, kmsg.ACLOperationRead),
	}
	if e.oneIn(3) {
		e.send(kmsg.DescribeACLs, filter)
		return
	}
	e.change(kmsg.DeleteACLs, fields{"Filters": mostly(e, []fields{filter}, []fields{filter, filter})})
	e.refreshTopics()
}
