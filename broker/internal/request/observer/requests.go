package observer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
)

// Rejected records a request that failed, and logs it at a limited rate. It sets x.Client, and ignores
// a connection that is not identified.
func (o *Observer) Rejected(c *Conn, x findings.Rejection, reason string) {
	who := c.who.Load()
	// Weir's commands test names and permissions with requests that are meant to fail.
	if who == nil || who.IsWeir() && x.Request != kmsg.Produce.Name() {
		return
	}
	x.Client = who.Client
	o.mu.Lock()
	f, isDue := o.rules.NoteRejection(o.cfg.Now(), x, reason)
	o.mu.Unlock()
	if isDue {
		o.cfg.Log.Info("rejected a client's request", logAttrs(&f)...)
	}
}

// Dropped records a commit from before a reset. It sets x.Client.
func (o *Observer) Dropped(c *Conn, x findings.Drop, reason string) {
	x.Client = c.Client()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules.NoteDrop(o.cfg.Now(), x, reason)
}

// LookedUpGroup records that a client has asked for the coordinator of a group.
func (o *Observer) LookedUpGroup(c *Conn, group string) {
	if who := c.Client(); !who.IsWeir() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.rules.NoteGroupLookup(o.cfg.Now(), group, who)
	}
}
