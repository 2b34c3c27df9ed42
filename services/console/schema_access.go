package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/schema/records"
	"weir/schema/state"
	"weir/security/acl"
	"weir/security/web"
)

// registryKnowsUsers reports whether the schema registry authorizes each user. Otherwise it sees only
// the console, which must decide for it.
func (c Config) registryKnowsUsers() bool { return c.Registry != nil || c.RegistryLogin }

// registryFor returns the client of the schema registry for the callers of a place, or nil.
func (c Config) registryFor(p *web.Place) *records.Registry {
	if c.schemas == nil || !c.registryKnowsUsers() {
		return c.schemas
	}
	registry := c.schemas.ForUser(&callerTransport{p, c.Registry, cmp.Or(c.schemasTransport, http.DefaultTransport)})
	if c.Registry != nil { // the broker's own treats a subject as a topic
		may := func(op acl.Operation) func(string) bool {
			return func(subject string) bool { return p.Caller().May(op, acl.Topic, state.NameInContext(subject)) }
		}
		registry.MayDescribe, registry.MayRead = may(acl.Describe), may(acl.Read)
	}
	return registry
}

// callerTransport sends requests as the latest caller of a place.
type callerTransport struct {
	place *web.Place
	own   func(*web.Caller) http.RoundTripper // Config.Registry
	next  http.RoundTripper                   // to another registry
}

func (t *callerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.own != nil {
		return t.own(t.place.Caller()).RoundTrip(r)
	}
	r = r.Clone(r.Context())
	t.place.Caller().Credentials.Authorize(r)
	return t.next.RoundTrip(r)
}

// guardsRegistry reports whether the console decides what the user may do with schemas.
func (c *cluster) guardsRegistry() bool {
	return !c.config.registryKnowsUsers() && !c.config.isShared() && !c.isUnrestricted()
}

// mayChangeSchemas returns an error unless the user may change a subject.
func (c *cluster) mayChangeSchemas(ctx context.Context, subject string) error {
	if c.schemas == nil {
		return notFound("This console has no schema registry configured.")
	}
	if !c.guardsRegistry() {
		return nil
	}
	if ok, err := c.altersCluster(ctx); ok || err != nil {
		return err
	}
	return c.deny("ChangeSubject", "Subject:"+subject, "To change schemas, a user needs Alter on the cluster.")
}

// auditSchemas logs a change in a registry that cannot tell who has made it.
func (c *cluster) auditSchemas(operation, subject string, err error) {
	if c.config.registryKnowsUsers() {
		return
	}
	e := c.event(operation, "Subject:"+subject)
	if err != nil {
		e.Result, e.Reason = audit.Failed, err.Error()
	}
	c.config.Audit.Change(e)
}

// visibleSubjects returns a test for the subjects that the user may see, or nil for all that the
// registry returns. Subjects reveal the names and fields of topics.
func (c *cluster) visibleSubjects(ctx context.Context) (func(subject string) bool, error) {
	if !c.guardsRegistry() {
		return nil, nil
	}
	if ok, err := c.clusterAllows(ctx, kmsg.ACLOperationAlter); ok || err != nil {
		return nil, err
	}
	topics, err := c.admin.ListTopicsWithInternal(ctx)
	return func(subject string) bool {
		topic, ok := strings.CutSuffix(subject, "-value")
		if !ok {
			topic, ok = strings.CutSuffix(subject, "-key")
		}
		return ok && topics.Has(topic)
	}, err
}

// maySeeSubject returns an error unless the user may see a subject.
func (c *cluster) maySeeSubject(ctx context.Context, subject string) error {
	sees, err := c.visibleSubjects(ctx)
	if err != nil || sees == nil || sees(subject) {
		return err
	}
	return c.deny("ReadSubject", "Subject:"+subject,
		"To see a subject, a user needs Describe on its topic or Alter on the cluster.")
}
