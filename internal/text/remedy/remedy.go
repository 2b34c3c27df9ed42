package remedy

import "errors"

// Remedy is one of the types below. Their field When begins a sentence, such as "To keep the data".
type Remedy interface{ isRemedy() }

// Advice is a sentence that needs no translation.
type Advice string

// Set changes a config of this node.
type Set struct{ When, Key, Value string }

// Empty deletes the contents of a node's directories.
type Empty struct {
	When string
	Node *int32 // nil for this one
}

// Recover runs weir cluster recover with all nodes.
type Recover struct {
	When       string
	Survivor   *int32  // takes part even if this node does not know it, and starts before the emptied nodes
	Prefer     *int32  // the node whose history continues, if not this one; negative if the operator must choose
	Host       string  // of Survivor or Prefer, or ""
	Without    []int32 // the nodes that are given up
	NewCluster bool    // this node is a copy, and becomes a cluster of its own
	IfSplit    bool    // applies only to nodes with several directories, which can lose just one
}

// Run runs a program on this node's files.
type Run struct {
	When    string
	Command []string
	AsRoot  bool
}

func (Advice) isRemedy()  {}
func (Set) isRemedy()     {}
func (Empty) isRemedy()   {}
func (Recover) isRemedy() {}
func (Run) isRemedy()     {}

// StartEmpty is the remedy for data that this node cannot use.
var StartEmpty = Empty{When: "If you do not need this node's data"}

// DropKafkaData is StartEmpty for directories with Kafka's files, which Weir itself leaves unchanged.
var DropKafkaData = Empty{When: "If you do not need Apache Kafka's data"}

// FollowMessage is the remedy for an error whose text also applies to a container.
const FollowMessage = Advice("Correct what the message names, or undo the last change of the service. Then run docker compose up -d.")

// ForNewerData are the remedies for data that a newer version has written.
var ForNewerData = []Remedy{
	Advice("To keep the data, set image: to the newer version again, and run docker compose up -d."),
	Empty{When: "If no node runs the newer version, and you do not need the data"},
}

// Error is an error with alternative remedies, the safest first.
type Error interface {
	error
	Remedies() []Remedy
}

type attached struct {
	error
	remedies []Remedy
}

func (a *attached) Unwrap() error      { return a.error }
func (a *attached) Remedies() []Remedy { return a.remedies }

// With attaches remedies to an error, without changing its text.
func With(err error, remedies ...Remedy) error { return &attached{err, remedies} }

// Of returns the remedies of the outermost Error in err, or nil.
func Of(err error) []Remedy {
	if e, ok := errors.AsType[Error](err); ok {
		return e.Remedies()
	}
	return nil
}
