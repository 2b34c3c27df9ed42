package console

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/internal/report/partitioner"
)

// maxForm is the size of the largest form: a record, in the encoding of forms.
const maxForm = 32 << 20

// form is what a user has typed, and why it was refused.
type form struct {
	Values  url.Values
	Problem string
}

// Value returns what was typed into a field.
func (f form) Value(name string) string { return f.Values.Get(name) }

// notices are what a page says about the action before it, by the value of done in its address. An
// address cannot bring text of its own.
var notices = map[string]string{
	"created": "The topic was created.", "deleted": "The topic was deleted.", "set": "The config was changed.",
	"quota": "The quota was set.", "unquota": "The quota was removed.",
	"moving":     "The partitions are being reassigned.",
	"kept":       "The broker stays in the cluster. Replicas that have moved stay where they are.",
	"drained":    "The broker was removed. If its process is still running, stop it.",
	"voter":      "The broker was removed. Do not stop its node while weir cluster status lists it as a voter.",
	"unlimited":  "The replication throttle was removed.",
	"cancelled":  "The reassignment was cancelled.",
	"elected":    "The preferred leaders were elected.",
	"partitions": "The partitions were added.", "emptied": "The records were deleted.",
	"reset": "The offsets were reset.", "group": "The group was deleted.", "user": "The password was set.",
	"offsets":    "The topic's offsets were deleted.",
	"removed":    "The user was deleted.",
	"registered": "The schema was registered.", "unregistered": "The versions were deleted.",
	"level": "The compatibility level was changed.",
	"acl":   "The ACL was added.", "unacl": "The ACL was deleted.", "produced": "The record was produced.",
	"rules": "Its schema has conditions or transformations that Weir does not execute, so it may violate them.",
	"misfit": "It may have missed its key's partition: Java's partitioner does not fit all keys in this topic. To " +
		"update or delete a key, specify its partition.",
	"fits-librdkafka": "Most keys fit librdkafka's partitioner.", "fits-sarama": "Most keys fit sarama's partitioner.",
	"produced-librdkafka": "The record was produced. " + describePartitioner(partitioner.Librdkafka),
	"produced-sarama":     "The record was produced. " + describePartitioner(partitioner.Sarama),

	sentTwice: "This form was sent twice, and carried out only once: nothing was done the second time. To repeat " +
		"the change, reload the form first.",
	"led":      "The new preferred leaders that are in sync were elected.",
	"unled":    "Some partitions keep their leader for now. When the copies are complete, elect the preferred leaders.",
	"too-late": "Other reassignments had already ended, and were not undone.",
	"shadowed": "This broker keeps its own value, which takes precedence.",

	"set-same":        "Nothing was changed: the config already had this value.",
	"unset-same":      "Nothing was changed: the config had no value of its own to reset.",
	"unset-shared":    "Nothing was changed: the value is set for all brokers. To reset it, choose “all brokers”.",
	"unset-own":       "Nothing was changed: the value is set only for this broker. To reset it, choose “this broker”.",
	"quota-same":      "Nothing was changed: the quota already had this limit.",
	"unquota-same":    "Nothing was removed: the quota did not exist.",
	"acl-same":        "Nothing was added: the ACL already existed.",
	"unacl-same":      "Nothing was deleted: the ACL did not exist.",
	"kept-same":       "Nothing was cancelled: the broker was not being removed.",
	"unlimited-same":  "No broker had a replication throttle.",
	"cancelled-same":  "Nothing was cancelled: the reassignments had already ended.",
	"elected-same":    "Nothing was changed: no partition needed an election.",
	"emptied-same":    "Nothing was deleted: the records were already gone.",
	"reset-same":      "Nothing was changed: the group already had these offsets.",
	"registered-same": "Nothing was registered: the version below already has this schema.",
	"level-same":      "Nothing was changed: the subject already had this compatibility level.",
}

// sentTwice is the last notice of a form that was not carried out again.
const sentTwice = "twice"

// noticeFor joins the notices of an action. The first is its result, and the others are remarks.
func noticeFor(done []string) (text string) {
	if last := len(done) - 1; last > 0 && done[last] == sentTwice { // the result may no longer be true
		text, done = notices[sentTwice]+" The earlier result:", done[:last]
	}
	for _, name := range done {
		text += " " + notices[name]
	}
	return strings.TrimSpace(text)
}

// form registers a page with a form. do carries out what was typed, and returns the address of the
// page that shows the result. Without an address, and after an error, the form appears again with
// what was typed. A form that is sent twice is carried out once: see sentForms.
func (s *Console) form(
	path string, show func(*cluster, *http.Request, form) (*page, error),
	do func(*cluster, *http.Request) (string, error),
) {
	s.page("GET "+path, func(k *cluster, r *http.Request) (*page, error) { return show(k, r, form{}) })
	s.serve("POST "+path, func(k *cluster, w http.ResponseWriter, r *http.Request) {
		next, err := s.sent.once(k.caller.ID, r, func(r *http.Request) (string, error) {
			next, err := do(k, r)
			return next, explainChange(r, err)
		})
		if next != "" && err == nil {
			s.redirect(w, r, next)
			return
		}
		typed := form{Values: r.PostForm}
		if err != nil {
			typed.Problem = problemOf(err)
		}
		if omitLong(r) {
			typed.Problem = strings.TrimSpace(typed.Problem + " Your input is too long to be shown again.")
		}
		// The change may have used up the request's time.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), patience)
		defer cancel()
		r = r.WithContext(ctx)
		p, broken := show(k, r, typed)
		if broken != nil {
			p = failed(errors.Join(err, broken))
		} else if err != nil {
			p.Status = http.StatusUnprocessableEntity
		}
		p.Withheld = k.withheld(r, p)
		s.render(w, k, p)
	})
}

const (
	formType = "application/x-www-form-urlencoded"
	// A request needs formCost bytes of memory for each byte of its form.
	formCost = 3
	// A page needs shownCost bytes of memory for each byte of the form that it shows again.
	shownCost = 4
	// longValue is the size from which a value is left out of the page if there is no memory for
	// it.
	longValue = 100_000
)

// omitLong removes long values from a form that is shown again, if there is no memory for them. It
// reports whether it has done so.
func omitLong(r *http.Request) bool {
	typed, shown := 0, 0
	for _, v := range r.PostForm {
		for _, text := range v {
			typed += len(text)
			shown += measureEscaped(text)
		}
	}
	// The values themselves need a part of what the request has reserved. The rest is free again.
	need := shownCost*shown - (formCost-1)*typed
	if httpmemory.FromContext(r.Context()).TryReserve(need) {
		return false
	}
	for _, v := range r.PostForm {
		for i := range v {
			if len(v[i]) >= longValue {
				v[i] = ""
			}
		}
	}
	return true
}

// measureEscaped returns how long a text is in a page.
func measureEscaped(text string) int {
	size := len(text)
	for i := range len(text) {
		switch text[i] {
		case '"', '\'', '&', '<', '>', '+', '`', 0:
			size += len("&#34;") - 1
		}
	}
	return size
}

// readForm reads what was typed into the form of a POST request, as far as there is memory for it.
func readForm(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodPost {
		return nil
	}
	body, err := httpmemory.ReadBody(w, r, maxForm, formCost)
	large := (*http.MaxBytesError)(nil)
	switch {
	case errors.As(err, &large):
		return &failure{http.StatusRequestEntityTooLarge, fmt.Sprintf("The form exceeds %s.",
			size(int64(maxForm)))}
	case httpmemory.IsRefusal(err):
		return &failure{httpmemory.Status(err), "Cannot read the form: " + err.Error() + "."}
	case err != nil:
		return err
	}
	r.Body = http.NoBody // the old one would stay in memory
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind == formType {
		// ParseForm would need several copies.
		if r.PostForm, err = url.ParseQuery(string(body)); err != nil {
			return err
		}
	}
	return r.ParseForm()
}

// pairs reads lines such as name=value.
func pairs(text, separator string) ([][2]string, error) {
	return cutLines(text, separator, func(line string) (string, string, bool) { return strings.Cut(line, separator) })
}

// cutLines is pairs with a function that finds the separator.
func cutLines(text, separator string, cut func(string) (name, value string, ok bool)) ([][2]string, error) {
	var all [][2]string
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, ok := cut(line)
		if !ok {
			return nil, invalid("Put %s between the name and the value in the line “%s”.", separator, line)
		}
		all = append(all, [2]string{strings.TrimSpace(name), strings.TrimSpace(value)})
	}
	return all, nil
}

// nameField returns a name in a form. A typed name is trimmed. The name in a deletion comes from a
// list, and would select something else without its spaces.
func nameField(r *http.Request, field string) string {
	if r.PostFormValue("action") == "delete" {
		return r.PostFormValue(field)
	}
	return strings.TrimSpace(r.PostFormValue(field))
}
