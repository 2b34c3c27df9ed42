package registry

import (
	"errors"
	"slices"
	"strconv"

	"weir/schema/state"
	"weir/security/acl"
)

// User is the user who sends a request.
type User interface {
	// May reports whether the user may do an operation on a resource of the Kafka cluster. A
	// subject counts as a topic with its name.
	May(op acl.Operation, kind acl.Resource, name string) bool
}

// ErrLogin is the error of Config.LogIn for a client without a valid login.
var ErrLogin = errors.New("authentication failed: a valid username and password are required")

// permission says what a request needs.
type permission struct {
	operations []acl.Operation // a user who may do one of them on the subject may send the request
	stateless  bool            // the answer does not depend on the state
	settings   bool            // an alias has settings of its own
	anySubject bool            // the operations count on whichever subject, because the request has none
}

var (
	noState = permission{stateless: true}
	// ownFilter is for handlers that leave out what the user may not see.
	ownFilter = permission{}
	toRead    = permission{operations: []acl.Operation{acl.Read}}
	toWrite   = permission{operations: []acl.Operation{acl.Write}}
	// toCompare is for requests that contain a schema and ask for the same one, or for conflicts.
	// Producers need them, and a registration answers both too.
	toCompare        = permission{operations: []acl.Operation{acl.Read, acl.Write}}
	toDelete         = permission{operations: []acl.Operation{acl.Delete}}
	toReadSettings   = permission{operations: []acl.Operation{acl.DescribeConfigs}, settings: true}
	toChangeSettings = permission{operations: []acl.Operation{acl.AlterConfigs}, settings: true}
	// Key encryption keys belong to no subject, and serializers create them.
	toReadKEKs   = permission{operations: []acl.Operation{acl.Read, acl.Write}, anySubject: true}
	toCreateKeys = permission{operations: []acl.Operation{acl.Write}, anySubject: true}
)

// admit logs the user in, and returns an error if the user may not send the request.
func (s *server) admit(q *request, needs permission) error {
	if s.LogIn != nil {
		user, err := s.LogIn(q.Request)
		if errors.Is(err, ErrLogin) {
			if q.w.Header().Get("WWW-Authenticate") == "" {
				q.w.Header().Set("WWW-Authenticate", "Basic realm="+strconv.Quote(s.Realm))
			}
			return &state.Error{Code: codeNoLogin, Message: "Unauthorized: " + err.Error()}
		}
		if err != nil {
			return notReady(err)
		}
		q.user = user
	}
	if needs.anySubject {
		if !q.may(acl.AlterConfigs, "") &&
			!slices.ContainsFunc(needs.operations, func(op acl.Operation) bool { return q.user.May(op, acl.SomeTopic, "") }) {
			return &denial{needs.operations[0], "", "all subjects, but needs it on at least one"}
		}
		needs.operations = nil
	}
	if err := q.check(q.subject(), needs.operations); err != nil {
		return err
	}
	if needs.stateless {
		return nil
	}
	if s.Prepare != nil {
		if err := s.Prepare(q.Context()); err != nil {
			return notReady(err)
		}
	}
	if needs.settings {
		return nil
	}
	return s.checkTarget(q, q.subject(), needs.operations)
}

func notReady(reason error) error {
	return &state.Error{
		Code:    50302,
		Message: "The schema registry is not ready: " + reason.Error(),
	}
}

// checkTarget is like check for the subject that an alias stands for.
func (s *server) checkTarget(q *request, subject string, operations []acl.Operation) error {
	if len(operations) == 0 || q.user == nil {
		return nil
	}
	subject = state.QualifyLike(subject, q.subject())
	var target string
	s.Store.Read(func(all *state.State) {
		target = all.ResolveAlias(subject)
	})
	err := q.check(target, operations)
	if err != nil && target != subject {
		return q.denyIndirect(operations[0], target, "the target of alias "+subject)
	}
	return err
}

// check returns an error if the user may do none of the operations on a subject.
func (q *request) check(subject string, operations []acl.Operation) error {
	for _, op := range operations {
		if q.may(op, subject) {
			return nil
		}
	}
	if len(operations) == 0 {
		return nil
	}
	on := "subject " + subject
	if state.NameInContext(subject) == "" {
		on = "the cluster"
	}
	return &denial{operations[0], subject, on}
}

// denyIndirect returns the denial for a subject that the request does not name. A user who may not
// describe the subject gets a description instead of its name.
func (q *request) denyIndirect(op acl.Operation, subject, description string) error {
	if q.may(acl.Describe, subject) {
		description = "subject " + subject
	}
	return &denial{op, subject, description}
}

// denial is the error for a user who lacks a permission.
type denial struct {
	op      acl.Operation
	subject string // for the audit trail
	shown   string // what the client learns about the subject
}

func (d *denial) Error() string {
	return "User is denied operation " + d.op.String() + " on " + d.shown
}

func (d *denial) Unwrap() error { return &state.Error{Code: codeDenied, Message: d.Error()} }

// The codes of errors for users who have not logged in, and for users without a permission.
const (
	codeNoLogin = 40101
	codeDenied  = 40301
)

// isDenied reports whether a user lacks a permission.
func isDenied(err error) bool {
	var known *state.Error
	return errors.As(err, &known) && known.Code == codeDenied
}

// may reports whether the user may do an operation on a subject. In every context, the subject
// counts as the topic with its name. Settings of a context, or of all subjects, belong to the
// cluster, and every user may read them, because they also hold for the user's own subjects.
func (q *request) may(op acl.Operation, subject string) bool {
	name := state.NameInContext(subject)
	switch {
	case q.user == nil, name == "" && op == acl.DescribeConfigs:
		return true
	case name == "":
		return q.user.May(op, acl.Cluster, acl.ClusterName)
	}
	return q.user.May(op, acl.Topic, name)
}

// checkReferences returns an error if the user may not read a subject that a schema refers to.
// Otherwise, the user could see the schemas there as parts of the new schema.
func (s *server) checkReferences(q *request, references []state.Reference) error {
	for _, r := range references {
		if err := s.checkTarget(q, r.Subject, toRead.operations); err != nil {
			return err
		}
	}
	return nil
}
