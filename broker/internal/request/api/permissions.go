package api

import "weir/security/acl"

// Permission is an operation on a kind of resource that a request may need.
type Permission struct {
	Op acl.Operation
	On acl.Resource
}

// Permissions lists the permissions that the handler of each API key checks, which are the same as
// in Kafka. The comment above the handler says when a request needs each of them. A test compares
// this table with the checks of each handler. Every client may use a key without permissions.
//
// Operations that a response only lists, in its fields for authorized operations, are not here.
var Permissions = map[int16][]Permission{
	0: {{acl.Write, acl.Topic}, {acl.Write, acl.TransactionalID}},
	1: {{acl.Read, acl.Topic}, {acl.ClusterAction, acl.Cluster}},
	2: {{acl.Describe, acl.Topic}},
	3: {{acl.Describe, acl.Topic}, {acl.Create, acl.Cluster}, {acl.Create, acl.Topic},
		{acl.Describe, acl.Cluster}},
	8: {{acl.Read, acl.Group}, {acl.Read, acl.Topic}},
	9: {{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}},
	10: {{acl.Describe, acl.Group}, {acl.Describe, acl.TransactionalID},
		{acl.ClusterAction, acl.Cluster}},
	11: {{acl.Read, acl.Group}},
	12: {{acl.Read, acl.Group}},
	13: {{acl.Read, acl.Group}},
	14: {{acl.Read, acl.Group}},
	15: {{acl.Describe, acl.Group}},
	16: {{acl.Describe, acl.Cluster}, {acl.Describe, acl.Group}},
	17: nil, // sent before the client is authenticated
	18: nil,
	19: {{acl.Create, acl.Cluster}, {acl.Create, acl.Topic}, {acl.DescribeConfigs, acl.Topic}},
	20: {{acl.Delete, acl.Cluster}, {acl.Delete, acl.Topic}, {acl.Describe, acl.Topic}},
	21: {{acl.Delete, acl.Topic}},
	22: {{acl.Write, acl.TransactionalID}, {acl.IdempotentWrite, acl.Cluster}, {acl.Write, acl.Topic}},
	23: {{acl.ClusterAction, acl.Cluster}, {acl.Describe, acl.Topic}},
	24: {{acl.ClusterAction, acl.Cluster}, {acl.Write, acl.TransactionalID}, {acl.Write, acl.Topic}},
	25: {{acl.Write, acl.TransactionalID}, {acl.Read, acl.Group}},
	26: {{acl.Write, acl.TransactionalID}},
	27: {{acl.Alter, acl.Cluster}, {acl.ClusterAction, acl.Cluster}},
	28: {{acl.Write, acl.TransactionalID}, {acl.Read, acl.Group}, {acl.Read, acl.Topic}},
	29: {{acl.Describe, acl.Cluster}},
	30: {{acl.Alter, acl.Cluster}},
	31: {{acl.Alter, acl.Cluster}},
	32: {{acl.DescribeConfigs, acl.Topic}, {acl.DescribeConfigs, acl.Cluster},
		{acl.DescribeConfigs, acl.Group}},
	33: {{acl.AlterConfigs, acl.Topic}, {acl.AlterConfigs, acl.Cluster}, {acl.AlterConfigs, acl.Group}},
	34: {{acl.Alter, acl.Cluster}},
	35: {{acl.Describe, acl.Cluster}},
	36: nil, // sent before the client is authenticated
	37: {{acl.Alter, acl.Topic}},
	38: {{acl.CreateTokens, acl.User}},
	39: nil, // only the token's owner and its renewers
	40: nil, // only the token's owner and its renewers
	41: {{acl.Describe, acl.DelegationToken}, {acl.DescribeTokens, acl.User}},
	42: {{acl.Delete, acl.Group}},
	43: {{acl.Alter, acl.Cluster}},
	44: {{acl.AlterConfigs, acl.Topic}, {acl.AlterConfigs, acl.Cluster}, {acl.AlterConfigs, acl.Group}},
	45: {{acl.Alter, acl.Cluster}},
	46: {{acl.Describe, acl.Cluster}},
	47: {{acl.Delete, acl.Group}, {acl.Read, acl.Topic}},
	48: {{acl.DescribeConfigs, acl.Cluster}},
	49: {{acl.AlterConfigs, acl.Cluster}},
	50: {{acl.Describe, acl.Cluster}},
	51: {{acl.Alter, acl.Cluster}},
	55: {{acl.Describe, acl.Cluster}},
	57: {{acl.Alter, acl.Cluster}},
	60: {{acl.Describe, acl.Cluster}, {acl.Alter, acl.Cluster}},
	61: {{acl.Read, acl.Topic}},
	64: {{acl.Alter, acl.Cluster}},
	65: {{acl.Describe, acl.TransactionalID}, {acl.Describe, acl.Topic}},
	66: {{acl.Describe, acl.TransactionalID}},
	68: {{acl.Read, acl.Group}, {acl.Describe, acl.Topic}},
	69: {{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}},
	71: nil,
	72: nil,
	74: {{acl.DescribeConfigs, acl.Cluster}},
	75: {{acl.Describe, acl.Topic}},
	76: {{acl.Read, acl.Group}, {acl.Describe, acl.Topic}},
	77: {{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}},
	78: {{acl.Read, acl.Group}, {acl.Read, acl.Topic}},
	79: {{acl.Read, acl.Group}, {acl.Read, acl.Topic}},
	80: {{acl.Alter, acl.Cluster}},
	81: {{acl.Alter, acl.Cluster}},
	83: {{acl.ClusterAction, acl.Cluster}},
	84: {{acl.ClusterAction, acl.Cluster}},
	85: {{acl.ClusterAction, acl.Cluster}},
	86: {{acl.ClusterAction, acl.Cluster}},
	87: {{acl.ClusterAction, acl.Cluster}},
	88: {{acl.Read, acl.Group}, {acl.Describe, acl.Topic}, {acl.Create, acl.Cluster},
		{acl.Create, acl.Topic}},
	89: {{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}},
	90: {{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}},
	91: {{acl.Read, acl.Group}, {acl.Read, acl.Topic}},
	92: {{acl.Delete, acl.Group}, {acl.Read, acl.Topic}},
	93: {{acl.Read, acl.Group}},
	94: {{acl.Alter, acl.Cluster}},
}
