package meeting

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// onlyAdmin is a cluster with the user admin.
type onlyAdmin struct{ Importer }

func (onlyAdmin) IsConfirmed() bool        { return true }
func (onlyAdmin) HasUser(name string) bool { return name == "admin" }

func TestKafkasUsersAreReportedOnce(t *testing.T) {
	var log strings.Builder
	inVirtualTime(t, 1, func(ctx context.Context, t *testing.T, e *ensemble) {
		e.users = []string{"admin", "app", "billing"}
		p := e.place(t, "a")
		p.users, p.log = onlyAdmin{}, slog.New(slog.NewTextHandler(&log, nil))
		time.AfterFunc(time.Minute, func() { e.locked(func() { e.users = append(e.users, "late") }) })
		p.Attend(ctx, "c", 1)
	})
	got := regexp.MustCompile(`users=\S+`).FindAllString(log.String(), -1)
	if want := []string{"users=app,billing", "users=late"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
