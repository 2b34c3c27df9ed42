package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/protocol"
)

// problemOf returns an error in plain words, for a form.
func problemOf(err error) string {
	if isUnanswered(err) {
		return "The cluster did not respond in time. A broker may be offline, or the controllers may have no quorum: " +
			"see the page Brokers."
	}
	text := cause(err).Error()
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		text = strings.Replace(text, code.Message+": ", "", 1)
	}
	return safeText(client.ExplainNumber(text))
}

// isUnanswered reports whether a request has ended without the cluster's decision.
func isUnanswered(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, kerr.RequestTimedOut) || client.Is(err, protocol.RequestTimedOut) ||
		errors.Is(err, kerr.NotController) || client.Is(err, protocol.NotController)
}

// reasonOfChange is reason for the error of a change. A timeout is no rejection, so explainChange must still see it.
func reasonOfChange(err error, message string) error {
	if isUnanswered(err) {
		return err
	}
	return reason(err, message)
}

// explainChange returns the error of a request's change as the user should see it.
func explainChange(r *http.Request, err error) error {
	if isUnanswered(err) {
		return &failure{http.StatusGatewayTimeout, problemOf(err) + " The change may still be made, so check its " +
			"result before you try again."}
	}
	return namePermission(r, err)
}

// failedPartly returns the error of a change that has succeeded for done of all its parts. what completes the
// sentence, as in "partitions are being reassigned".
func failedPartly(r *http.Request, done, all int, what string, err error) error {
	if done == 0 {
		return err
	}
	return &failure{http.StatusBadGateway, fmt.Sprintf("Only %s of %s %s. %s", count(done), count(all), what,
		sentence(problemOf(explainChange(r, err))))}
}

// firstFailure returns the number of errors, and the first partition's error. It skips nil, and errors with the code
// harmless.
func firstFailure(results map[client.TopicPartition]error, harmless protocol.Code) (n int, first error) {
	for _, p := range client.SortedPartitions(results) {
		err := results[p]
		if err == nil || harmless != protocol.None && client.Is(err, harmless) {
			continue
		}
		if n++; first == nil {
			first = partitionError(p, err)
		}
	}
	return n, first
}

// doneUnless returns the name of a notice, or its twin's name for a request that has changed nothing.
func doneUnless(isSame bool, name string) string {
	if isSame {
		return name + "-same"
	}
	return name
}
