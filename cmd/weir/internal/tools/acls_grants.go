package tools

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/security/acl"
)

// resources returns the resources that the options name.
func (t *aclTool) resources() []client.ACLResource {
	var all []client.ACLResource
	add := func(kind kmsg.ACLResourceType, names []string) {
		for _, name := range names {
			r := client.ACLResource{Type: kind, Name: &name, Pattern: t.pattern}
			if !slices.ContainsFunc(all, func(o client.ACLResource) bool { return o.String() == r.String() }) {
				all = append(all, r)
			}
		}
	}
	add(kmsg.ACLResourceTypeTopic, trimmed(t.topic))
	if t.pattern == kmsg.ACLResourcePatternTypeLiteral && flags.Given(t.cluster, t.idempotent) > 0 {
		add(kmsg.ACLResourceTypeCluster, []string{acl.ClusterName})
	}
	add(kmsg.ACLResourceTypeGroup, trimmed(t.group))
	add(kmsg.ACLResourceTypeTransactionalId, t.transactionalID.Values())
	add(kmsg.ACLResourceTypeDelegationToken, trimmed(t.token))
	add(kmsg.ACLResourceTypeUser, trimmed(t.user))
	return all
}

func trimmed(f *flags.Option) []string {
	var out []string
	for _, v := range f.Values() {
		out = append(out, strings.TrimSpace(v))
	}
	return out
}

func (t *aclTool) principals(f *flags.Option) ([]string, error) {
	all := unique(trimmed(f))
	for _, p := range all {
		if err := checkPrincipal(p); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkPrincipal returns an error if p does not have the form type:name.
func checkPrincipal(p string) error {
	if kind, _, ok := strings.Cut(p, ":"); !ok || kind == "" {
		return errors.New("expected a string in format principalType:principalName but got " + p)
	}
	return nil
}

// entries returns an entry for each principal, host and operation.
func (t *aclTool) entries(operations ...kmsg.ACLOperation) ([]client.ACLEntry, error) {
	var all []client.ACLEntry
	for _, side := range []struct {
		principals, hosts *flags.Option
		permission        kmsg.ACLPermissionType
	}{{t.allow, t.allowHosts, kmsg.ACLPermissionTypeAllow}, {t.deny, t.denyHosts, kmsg.ACLPermissionTypeDeny}} {
		principals, err := t.principals(side.principals)
		if err != nil {
			return nil, err
		}
		hosts := unique(trimmed(side.hosts))
		if len(hosts) == 0 {
			hosts = []string{"*"}
		}
		for _, p := range principals {
			for _, o := range operations {
				for _, h := range hosts {
					all = append(all, client.ACLEntry{Principal: p, Host: h, Operation: o, Permission: side.permission})
				}
			}
		}
	}
	return all, nil
}

// grants returns the entries that the options describe, by resource.
func (t *aclTool) grants() ([]grant, error) {
	resources := t.resources()
	if len(resources) == 0 {
		return nil, t.Misuse("You must provide at least one resource: --topic <topic> or --cluster or --group " +
			"<group> or --delegation-token <Delegation Token ID>")
	}
	var grants []grant
	grantOperations := func(allowed func(client.ACLResource) []kmsg.ACLOperation) error {
		for _, r := range resources {
			operations := allowed(r)
			if len(operations) == 0 {
				continue
			}
			entries, err := t.entries(operations...)
			if err != nil {
				return err
			}
			if len(entries) == 0 {
				grants = append(grants, grant{r, nil})
			}
			for _, e := range entries {
				grants = addEntry(grants, r, e)
			}
		}
		return nil
	}
	var err error
	if flags.Given(t.producer, t.consumer) == 0 {
		var operations []kmsg.ACLOperation
		for _, name := range unique(trimmed(t.operation)) {
			operations = append(operations, client.ParseOperation(name))
		}
		err = grantOperations(func(client.ACLResource) []kmsg.ACLOperation { return operations })
	}
	if t.producer.Given() {
		err = grantOperations(func(r client.ACLResource) []kmsg.ACLOperation {
			if r.Type == kmsg.ACLResourceTypeCluster && !t.idempotent.Given() {
				return nil
			}
			return producerOperations(r)
		})
	}
	if err == nil && t.consumer.Given() {
		err = grantOperations(consumerOperations)
	}
	return grants, first(err, t.checkOperations(grants))
}

func producerOperations(r client.ACLResource) []kmsg.ACLOperation {
	switch r.Type {
	case kmsg.ACLResourceTypeTopic:
		return []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, kmsg.ACLOperationCreate}
	case kmsg.ACLResourceTypeTransactionalId:
		return []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe}
	case kmsg.ACLResourceTypeCluster:
		return []kmsg.ACLOperation{kmsg.ACLOperationIdempotentWrite}
	}
	return nil
}

func consumerOperations(r client.ACLResource) []kmsg.ACLOperation {
	switch r.Type {
	case kmsg.ACLResourceTypeTopic:
		return []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDescribe}
	case kmsg.ACLResourceTypeGroup:
		return []kmsg.ACLOperation{kmsg.ACLOperationRead}
	}
	return nil
}

// checkOperations returns an error for operations that do not apply to their resource.
func (t *aclTool) checkOperations(grants []grant) error {
	for _, g := range grants {
		valid := client.ACLOperations(g.Type)
		for _, e := range g.entries {
			if !slices.Contains(valid, client.OperationName(e.Operation)) {
				return t.Misuse("ResourceType %s only supports operations [%s]", g.Type, strings.Join(valid, ", "))
			}
		}
	}
	return nil
}
