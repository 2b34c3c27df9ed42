package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/rebalance"
	"weir/internal/sys/syserr"
)

// warn prints a warning on standard error. Its text can quote data.
func (s *Session) warn(format string, a ...any) {
	fmt.Fprintf(s.Err, "warning: %s\n", escapeHidden(s.cluster().Complete(fmt.Sprintf(format, a...))))
}

// reason prefers the message of a broker to the text of the error code.
func reason(err error, message string) error {
	if message != "" && !client.IsDenied(err) {
		return errors.New(client.ExplainNumber(message))
	}
	return err
}

// lacks returns the error for a missing permission, such as "Read on topic orders".
func (s *Session) lacks(permission string) error {
	return fmt.Errorf("%s lacks %s at %s", cmp.Or(s.settings.Principal(), "the user"), permission, s.Server)
}

// denied names the permission if err is a denial. Other errors stay as they are.
func (s *Session) denied(err error, permission string) error {
	if client.IsDenied(err) {
		return s.lacks(permission)
	}
	return plain(err)
}

// deniedChange is denied for a change of a group. A proxy has only the same error code for that.
func (s *Session) deniedChange(err error, permission string) error {
	if client.IsDenied(err) {
		return fmt.Errorf("%w, or a read-only proxy does not have the group in writable-groups", s.lacks(permission))
	}
	return plain(err)
}

// checkTopic returns the error that an operation on a topic would get, for a dry run.
func (s *Session) checkTopic(ctx context.Context, topic string, operation kmsg.ACLOperation) error {
	allowed, err := s.TopicOperations(ctx, topic)
	if err == nil && allowed.Lacks(operation) {
		return kerr.TopicAuthorizationFailed
	}
	return err
}

// checkGroup is checkTopic for a group.
func (s *Session) checkGroup(ctx context.Context, group client.Group, operation kmsg.ACLOperation) error {
	allowed, err := s.GroupOperations(ctx, group)
	if err == nil && allowed.Lacks(operation) {
		return kerr.GroupAuthorizationFailed
	}
	return err
}

// checkAlterCluster returns the error that a change of users or ACLs would get, for a dry run.
func (s *Session) checkAlterCluster(ctx context.Context) error {
	allowed, err := s.ClusterOperations(ctx)
	if err == nil && allowed.Lacks(kmsg.ACLOperationAlter) {
		return s.lacks("Alter on the cluster")
	}
	return err
}

// WarnIfTopicsHidden warns that a command omits topics, unless the user may describe all. done says
// what happens to the others, such as "listed".
func (s *Session) WarnIfTopicsHidden(ctx context.Context, done string) {
	if !s.SeesAllTopics(ctx) {
		s.warn("only topics on which the user has the Describe permission are %s", done)
	}
}

// warnIfHidden warns if the user lacks Describe on the cluster, which reveals all groups and sizes,
// but not all topics.
func (s *Session) warnIfHidden(ctx context.Context, what string) {
	if allowed, err := s.ClusterOperations(ctx); err == nil && allowed.Lacks(kmsg.ACLOperationDescribe) {
		s.warn("%s", what)
	}
}

// Explain adds the cause to the error of a command if that is a lost connection, which the client
// reports in many ways, or an offline partition. Other errors only get the cluster in their advice.
func (s *Session) Explain(err error) error {
	if client.IsOffline(err) {
		return s.explainOffline(context.Background(), err)
	}
	if !isConnectionError(err) {
		return s.completeAdvice(err)
	}
	return fmt.Errorf("%w\nA broker of the cluster at %s is unreachable. If the command was changing something, "+
		"the change may or may not have been made", err, s.Server)
}

// explainOffline adds what offline partitions wait for to an error that they have caused.
func (s *Session) explainOffline(ctx context.Context, err error) error {
	if client.IsOffline(err) {
		if d := s.DiagnoseOffline(ctx); d.Partitions > 0 {
			return fmt.Errorf("%w\n%s", err, d.Text(s.Target()))
		}
	}
	return err
}

// warnOffline says what offline partitions wait for, in a command that continues without them.
func (s *Session) warnOffline(ctx context.Context) {
	if d := s.DiagnoseOffline(ctx); d.Partitions > 0 {
		fmt.Fprintf(s.Err, "warning: %s\n", d.Text(s.Target()))
	}
}

func isConnectionError(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, errOutput) {
		return false
	}
	_, isNet := errors.AsType[*net.OpError](err)
	return isNet || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.DeadlineExceeded) ||
		strings.Contains(err.Error(), "broker closed the connection") || // kgo hides the causes of these two
		strings.Contains(err.Error(), "has died")
}

// diagnose returns why a topic may be unavailable.
func (s *Session) diagnose(ctx context.Context, topic string) error {
	ctx, cancel := s.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	t, err := s.find(ctx, topic)
	if isConnectionError(err) {
		return fmt.Errorf("the brokers at %s are unreachable: %w", s.Server, err)
	}
	if err == nil {
		_, err = s.allBounds(ctx, t, t.Partitions.Numbers(), time.Time{}, 0)
	}
	if err != nil {
		return err
	}
	if problem := client.Unhealthy(t.Partitions); problem != "" {
		return fmt.Errorf("topic %s has %s", topic, problem)
	}
	if partition, err := s.Rejection(topic); err != nil {
		return s.explainRejection(ctx, t.Partitions[partition], err)
	}
	return errors.New("the brokers respond, but do not complete the writes; their logs may say why")
}

// explainRejection looks for a full disk, which brokers report like any other storage error.
func (s *Session) explainRejection(ctx context.Context, p kadm.PartitionDetail, err error) error {
	text := fmt.Sprintf("broker %d rejects the writes to partition %d", p.Leader, p.Partition)
	if errors.Is(err, kerr.KafkaStorageError) {
		dirs, _ := s.admin.DescribeBrokerLogDirs(ctx, p.Leader, kadm.TopicsSet{p.Topic: {p.Partition: {}}}) // the user may lack Describe
		for _, d := range dirs {
			if _, has := d.Topics.Lookup(p.Topic, p.Partition); has && rebalance.IsFull(d) {
				return fmt.Errorf("%s, because its disk is full: delete records, or enlarge %s", text, escapeHidden(d.Dir))
			}
		}
		text += ", and its disk may be full or failing"
	}
	return fmt.Errorf("%s: %s", text, escapeHidden(strings.TrimSuffix(err.Error(), ".")))
}

// errOutput marks a failed write to standard output.
var errOutput = errors.New("cannot write the output")

// isClosedPipe reports whether a write has failed because the reader of a pipe has left.
func isClosedPipe(err error) bool {
	return syserr.IsBrokenPipe(err) || errors.Is(err, io.ErrClosedPipe)
}
