package remote

import (
	"context"
	"errors"
	"fmt"

	"weir/internal/text/lazyregexp"
)

var backgroundText = lazyregexp.New(`^\{(oldSchemaVersion|oldSchema|validateFields|compatibility):`)

// IsBackground reports whether a result of Explain only repeats what the schema was compared with, and how.
func IsBackground(reason string) bool { return backgroundText().MatchString(reason) }

// IsReferenced reports whether a deletion was rejected because another schema references the version. The
// registry's message does not say which one.
func IsReferenced(err error) bool {
	const referenceExists = 42206
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == referenceExists
}

// CheckUnreferenced fails if another subject is known to reference one of a subject's versions.
func (c *Client) CheckUnreferenced(ctx context.Context, subject string, numbers []int32) error {
	for _, number := range numbers {
		users, _ := c.ListReferrers(ctx, subject, number) // the deletion itself decides
		for _, v := range users {
			if v.Subject != subject {
				return fmt.Errorf("version %d of subject %s references it: delete that first", v.Number, v.Subject)
			}
		}
	}
	return nil
}
