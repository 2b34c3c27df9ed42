package commands

import "weir/internal/text/cmdline"

// cluster returns the cluster for suggested commands.
func (o Options) cluster() cmdline.Target { return cmdline.Target{Server: o.Server, Config: o.Config} }

// commandLine returns a suggested command for the same cluster.
func (o Options) commandLine(args ...string) string { return o.cluster().Command(args...) }

// Target returns what follows --bootstrap-server in a suggested command for the same cluster.
func (o Options) Target() string {
	if o.Config == "" {
		return cmdline.Join(o.Server)
	}
	return cmdline.Join(o.Server, "--command-config", o.Config)
}

// completed is an error whose suggested commands have been given the cluster.
type completed struct {
	cause error
	text  string
}

// Error implements error.
func (c completed) Error() string { return c.text }

// Unwrap returns the original error.
func (c completed) Unwrap() error { return c.cause }

// completeAdvice adds the cluster to the commands that a broker or a library suggests in an error.
func (o Options) completeAdvice(err error) error {
	if err != nil {
		if text := o.cluster().Complete(err.Error()); text != err.Error() {
			return completed{err, text}
		}
	}
	return err
}
