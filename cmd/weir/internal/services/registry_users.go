package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"

	"weir/client"
	"weir/cmd/weir/internal/services/clusteracl"
	"weir/cmd/weir/internal/services/realm"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/security"
	"weir/security/acl"
	"weir/security/web"
	"weir/services/registry"
)

// The values of confluent.schema.registry.authorizer.class that weir registry knows. The first is
// the class that brokers have. The second is Confluent's: it applies the ACLs of a topic to the
// subjects for its keys and values.
const (
	kafkaAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	topicAuthorizer = "io.confluent.kafka.schemaregistry.security.authorizer.topicacl." +
		"SimpleTopicAclAuthorizer"
)

// registryUsers finds the users of weir registry, and what they may do.
type registryUsers struct {
	realm.Authenticator
	// permissions is nil if every user may do everything.
	permissions *clusteracl.Authorizer
	byTopic     bool // the rules are those of topicAuthorizer

	watching sync.WaitGroup
	stop     func()
}

// openRegistryUsers reads the settings for logins and permissions.
func openRegistryUsers(
	r *confluent.Registry, environ []string, log *slog.Logger,
) (u *registryUsers, err error) {
	u = &registryUsers{stop: func() {}}
	if u.Names, err = security.NewPrincipalMapper(cmp.Or(r.PrincipalRules, "DEFAULT")); err != nil {
		return nil, err
	}
	if r.Login.Method == "BASIC" {
		u.Passwords, err = realm.Open(registryLoginFile(environ), r.Login.Realm, r.Login.Roles, log)
		if err != nil {
			return nil, err
		}
	}
	switch r.Authorizer {
	case "":
		return u, nil
	case topicAuthorizer:
		u.byTopic = true
	case kafkaAuthorizer:
	default:
		return nil, fmt.Errorf("confluent.schema.registry.authorizer.class=%s is not supported: use %s, which checks "+
			"permissions against the cluster's ACLs", r.Authorizer, kafkaAuthorizer)
	}
	rules, err := acl.NewRules(r.SuperUsers, r.AllowEveryone)
	if err != nil {
		return nil, err
	}
	u.permissions = clusteracl.New(rules, log)
	return u, nil
}

// features returns how the registry protects its port.
func (u *registryUsers) features(r *confluent.Registry) demand.Features {
	return demand.Authenticates.If(u.Passwords != nil || r.OAuth != nil) |
		demand.ChecksRoles.If(u.Passwords != nil && r.OAuth == nil) | demand.Authorizes.If(u.permissions != nil)
}

// openPermissions reads the ACLs of the cluster, and follows their changes until close.
func (u *registryUsers) openPermissions(
	ctx context.Context, r *confluent.Registry, environ []string,
) error {
	if u.permissions == nil {
		return nil
	}
	kafka, err := client.New(registryClientSettings(r, environ), "schema-registry", io.Discard)
	if err != nil {
		return err
	}
	if err := u.permissions.Load(ctx, kafka); err != nil {
		kafka.Close()
		return fmt.Errorf("confluent.schema.registry.authorizer.class: %w", err)
	}
	ctx, u.stop = context.WithCancel(ctx)
	u.watching.Go(func() {
		defer kafka.Close()
		u.permissions.Watch(ctx, kafka)
	})
	return nil
}

func (u *registryUsers) close() {
	u.stop()
	u.watching.Wait()
}

// permissionsOf returns what a caller may do.
func (u *registryUsers) permissionsOf(_ context.Context, who *web.Caller) (registry.User, error) {
	switch {
	case u.permissions == nil:
		return who, nil
	case !u.permissions.IsLoaded():
		return nil, errors.New("the cluster's ACLs have not been loaded yet")
	}
	user := u.permissions.User(who.Principal, who.Address)
	if u.byTopic {
		return topicUser{user, user.IsSuper()}, nil
	}
	return user, nil
}

// topicUser is a user by the rules of Confluent's SimpleTopicAclAuthorizer: the user needs Read or
// Write on the topic whose keys or values the subject describes. Only super users may change the
// settings of all subjects.
type topicUser struct {
	registry.User
	isSuper bool
}

// May implements registry.User.
func (u topicUser) May(op acl.Operation, kind acl.Resource, name string) bool {
	if kind != acl.Topic && kind != acl.SomeTopic {
		return u.isSuper
	}
	switch op {
	case acl.DescribeConfigs:
		op = acl.Read
	case acl.Delete, acl.AlterConfigs:
		op = acl.Write
	}
	topic, isKey := strings.CutSuffix(name, "-key")
	if !isKey {
		topic = strings.TrimSuffix(name, "-value")
	}
	return u.User.May(op, kind, topic)
}
