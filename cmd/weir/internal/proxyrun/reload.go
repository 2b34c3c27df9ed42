package proxyrun

import (
	"errors"
	"log/slog"
	"time"

	"weir/proxy"
	"weir/proxy/file"
)

// reloadAgain is the time until a reload that failed is tried again. The reason can be outside the
// files: another server is down, or a port is still in use.
const reloadAgain = 10 * time.Second

// runningProxy is the proxy of this process, which can get another configuration.
type runningProxy struct {
	log     *slog.Logger
	proxy   *proxy.Proxy
	pages   *statusPages
	control *Control
	ports   *rememberedPorts

	config string     // the configuration file; "" if there is none
	now    *file.File // the present configuration
	seen   string     // the state of its files when they were last read
	due    bool       // the files must be read again

	failure  string    // why the latest reload failed; "" if it did not
	failedAt time.Time // when it failed
}

// reload reads the files again if they have changed, or if the caller asks for it. While clusters
// are being switched, it leaves that to its next call.
func (r *runningProxy) reload(asked bool) {
	if r.config == "" {
		return
	}
	changed := asked || r.now.CurrentState() != r.seen
	if changed {
		r.failure = "" // and is logged again
	}
	r.due = r.due || changed || r.failure != "" && time.Since(r.failedAt) >= reloadAgain
	if !r.due || !r.control.changing.TryLock() {
		return
	}
	defer r.control.changing.Unlock()
	r.due = false
	r.seen = r.now.CurrentState()
	next := r.apply()
	if next == nil {
		return
	}
	r.now.Close()
	r.now = next
	r.seen = next.ReadState()
	next.WatchTopics()
	if err := r.pages.serveAt(next.Status); err != nil {
		r.log.Error("cannot serve the status endpoints at their new address", "error", err.Error())
	}
	if err := r.ports.moveTo(next.State); err != nil {
		r.log.Error("cannot save the brokers' ports", "error", err.Error())
	}
	if err := r.control.ServeIn(next.State); err != nil {
		r.log.Error("clusters cannot be switched through the new directory", "error", err.Error())
	}
}

// apply reads the configuration file again and applies it to the proxy. If the file is invalid, the
// proxy keeps its configuration, and apply returns nil.
func (r *runningProxy) apply() *file.File {
	next, err := r.now.ReadAgain()
	if err != nil {
		r.noteFailure("the configuration was not reloaded", err)
		return nil
	}
	err = r.proxy.Reload(next.Clusters)
	switch {
	case err == nil:
		r.failure = ""
		r.log.Info("the configuration was reloaded", "now", r.proxy.Ready())
	case onlyPortProblems(err): // another attempt would not help
		r.failure = ""
		r.log.Error(partlyApplied, "error", err.Error())
	default:
		r.noteFailure(partlyApplied, err)
	}
	return next
}

const partlyApplied = "the configuration was reloaded, but parts of it could not be applied"

// noteFailure lets the reload be tried again. It logs the reason once.
func (r *runningProxy) noteFailure(text string, err error) {
	if err.Error() != r.failure {
		r.log.Error(text, "error", err.Error())
	}
	r.failure = err.Error()
	r.failedAt = time.Now()
}

// onlyPortProblems reports whether the errors in err only say that clusters need the same ports.
func onlyPortProblems(err error) bool {
	all, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return false
	}
	for _, e := range all.Unwrap() {
		if !errors.As(e, new(*proxy.PortProblem)) {
			return false
		}
	}
	return true
}
