package clusteracl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/protocol"
	"weir/security/acl"
)

// interval is the time after which the ACLs are read again. So a changed ACL has an effect at a
// broker at once, and at this server after this time.
const interval = 10 * time.Second

// kinds are the resources that users of other servers can need permissions for.
var kinds = []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeCluster}

// Authorizer knows the ACLs of a cluster. Until Load has succeeded, it allows nothing.
type Authorizer struct {
	rules *acl.Rules
	log   *slog.Logger
	index atomic.Pointer[acl.Index]
}

// New returns an authorizer. The rules apply in addition to the ACLs.
func New(rules *acl.Rules, log *slog.Logger) *Authorizer { return &Authorizer{rules: rules, log: log} }

// Load reads the ACLs.
func (a *Authorizer) Load(ctx context.Context, kafka *client.Client) error {
	var bindings []acl.Binding
	for _, kind := range kinds {
		found, err := kafka.DescribeACLs(ctx, client.ACLResource{
			Type:    kind,
			Pattern: kmsg.ACLResourcePatternTypeAny,
		})
		if err != nil {
			return explain(err)
		}
		for _, f := range found {
			// A binding with a value of a later version of Kafka concerns nothing that is asked
			// here.
			if b := convert(f); b.Check() == "" {
				bindings = append(bindings, b)
			}
		}
	}
	a.index.Store(acl.NewIndex(bindings))
	return nil
}

// IsLoaded reports whether the ACLs are known.
func (a *Authorizer) IsLoaded() bool { return a.index.Load() != nil }

func convert(a client.ACL) acl.Binding {
	return acl.Binding{
		Resource:   acl.Resource(a.Resource.Type),
		Name:       *a.Resource.Name,
		Pattern:    acl.Pattern(a.Resource.Pattern),
		Principal:  a.Entry.Principal,
		Host:       a.Entry.Host,
		Operation:  acl.Operation(a.Entry.Operation),
		Permission: acl.Permission(a.Entry.Permission),
	}
}

// explain says what has to change in the cluster so that the ACLs can be read.
func explain(err error) error {
	switch {
	case client.Is(err, protocol.ClusterAuthorizationFailed):
		return errors.New("this user is not authorized to read the cluster's ACLs: grant it Describe on the cluster")
	case client.Is(err, protocol.SecurityDisabled):
		return errors.New("the cluster has no ACLs: set authorizer.class.name on its brokers")
	}
	return fmt.Errorf("cannot read the cluster's ACLs: %w", err)
}

// Watch reads the ACLs again and again until ctx ends. While the cluster does not answer, the last
// ACLs stay valid, as at a broker without a controller.
func (a *Authorizer) Watch(ctx context.Context, kafka *client.Client) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	failed := false
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		limited, cancel := context.WithTimeout(ctx, interval)
		err := a.Load(limited, kafka)
		cancel()
		if err != nil && !failed && ctx.Err() == nil {
			a.log.Warn("permissions do not change until the ACLs can be read again", "error", err.Error())
		}
		failed = err != nil
	}
}

// User is a user of the other server.
type User struct {
	authorizer *Authorizer
	client     acl.Client
}

// User returns a user. principal has the form User:name, and host is the user's IP address.
func (a *Authorizer) User(principal, host string) *User {
	address, _ := netip.ParseAddr(host)
	return &User{a, acl.Client{Principal: principal, Host: address}}
}

// IsSuper reports whether the user may do everything.
func (u *User) IsSuper() bool { return u.authorizer.rules.SuperUser(u.client.Principal) }

// May reports whether the user may do an operation on a resource.
func (u *User) May(op acl.Operation, kind acl.Resource, name string) bool {
	index := u.authorizer.index.Load()
	return index != nil && u.authorizer.rules.Allows(index, u.client, op, kind, name)
}
