package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"weir/proxy"
	"weir/proxy/file"
	"weir/proxy/recording"
)

// watchEvery is how often the proxy checks its configuration files for changes.
const watchEvery = time.Second

func proxyCommand(p process) *cobra.Command {
	var v proxy.Cluster
	var config, status, record string
	var replace bool
	c := &cobra.Command{
		Use:   "proxy [proxy.yaml]",
		Short: "Run a proxy in front of Kafka clusters",
		Long: `Run a proxy in front of a Kafka cluster. Clients connect to the proxy and see only its addresses.

Each broker gets its own port: --base-port plus the broker id. For several clusters, TLS, SASL or
filters, write a YAML file. The proxy reloads the file when it changes and on SIGHUP.`,
		Example: `  weir proxy --upstream kafka-1:9092,kafka-2:9092 --listen 127.0.0.1:19092
  weir proxy proxy.yaml
  weir proxy proxy.yaml --replace
  weir proxy check proxy.yaml`,
		Args: cobra.MaximumNArgs(1),
	}
	f := c.Flags()
	f.StringSliceVar(&v.Upstream, "upstream", nil, "`host:port` of one or more brokers of the cluster")
	f.StringVar(&v.Listen, "listen", "127.0.0.1:19092", "the bootstrap `host:port` for clients")
	f.IntVar(&v.BasePort, "base-port", 0, "`port` of the broker with id 0; 0 means one above the port of --listen, "+
		"and -1 any free ports")
	f.BoolVar(&v.Single, "single", false, "serve all brokers at the address of --listen; SASL cannot pass through")
	f.StringVar(&v.Advertise, "advertise", "", "`host` or host:port that the proxy advertises to clients "+
		"(default: the address at which a client has reached the proxy)")
	f.BoolVar(&v.PassUnknown, "pass-unknown", false,
		"forward requests that the proxy does not know; their responses can contain broker addresses")
	f.StringVar(&status, "status", "", "`host:port` for the endpoints /metrics, /healthz and /readyz "+
		"(default: not served)")
	f.StringVar(&p.logFormat, "log-format", "text", "`format` of log lines: text or json")
	f.StringVar(&record, "record", "", "write all requests and responses to this new `file`, for weir replay")
	f.StringVar(&config, "config", "", "read the configuration from this YAML `file`, instead of the other flags")
	f.BoolVar(&replace, "replace", false, "take over the ports and clients of the proxy that is running with "+
		"the same file")
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := fileArgument(&config, args); err != nil {
			return err
		}
		if p.logFormat != "text" && p.logFormat != "json" {
			return fmt.Errorf("--log-format %s: use text or json", p.logFormat)
		}
		obeyMemoryLimit()
		if config == "" {
			switch {
			case replace:
				return errReplaceNeedsFile
			case len(v.Upstream) == 0:
				return errors.New("proxy requires --upstream host:port or a YAML file")
			}
			if status != "" {
				v.Reserved = []string{status}
			}
			return runProxy(p, "", record, &file.File{Clusters: []proxy.Cluster{v}, Status: status}, nil)
		}
		for _, name := range []string{"upstream", "listen", "base-port", "single", "advertise", "pass-unknown",
			"status"} {
			if f.Changed(name) {
				return fmt.Errorf("--%s cannot be combined with a YAML file: set it in %s", name, config)
			}
		}
		return runProxyFile(p, config, record, replace)
	}
	c.AddCommand(proxySwitchCommand(p), proxyCheckCommand(p))
	return c
}

// runProxyFile runs the proxy of a configuration file. With replace, it first takes over the
// sockets of the proxy that runs with the same file.
func runProxyFile(p process, config, record string, replace bool) error {
	log := newLog(p.err, p.logFormat, slog.LevelInfo)
	var before *predecessor
	if replace {
		var err error
		if before, err = findPredecessor(config); err != nil {
			return err
		}
		if before == nil {
			log.Info("no proxy is running with this file, so there is none to replace")
		}
		defer before.close()
	}
	read, err := file.ReadLogged(config, log)
	if err != nil {
		return err
	}
	if err := before.checkPorts(read.Clusters); err != nil {
		read.Close()
		return err
	}
	return runProxy(p, config, record, read, before)
}

// runProxy runs a proxy until a signal stops it, or another process replaces it. A second signal
// ends the process at once. The proxy reads its files again on SIGHUP, and when they have changed.
func runProxy(p process, config, record string, now *file.File, before *predecessor) (err error) {
	signals := make(chan os.Signal, 2)
	notifyStop(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGHUP)
	defer signal.Stop(again)
	log := newLog(p.err, p.logFormat, slog.LevelInfo)
	r := &runningProxy{log: log, config: config, now: now, seen: now.ReadState(), ports: &rememberedPorts{}}
	defer func() { r.now.Close() }()
	held, err := now.HoldDetaching()
	if err != nil {
		return err
	}
	cfg := proxy.Config{
		Clusters: now.Clusters, Logger: log, RememberPorts: r.ports.remember, Listen: before.listen,
	}
	if before == nil {
		r.ports.directory = now.State
	} else {
		cfg.KnownBrokers = before.brokers
	}
	if cfg.KnownPorts, err = file.ReadPorts(now.State); err != nil {
		return err
	}
	r.ports.latest = cfg.KnownPorts
	if record != "" {
		if cfg.Recorder, err = startRecording(record, log); err != nil {
			return err
		}
		defer func() {
			if failed := cfg.Recorder.Close(); failed != nil {
				err = errors.Join(err, fmt.Errorf("the recording %s is incomplete: %w", record, failed))
			}
		}()
	}
	x, err := proxy.Start(cfg)
	if err == nil {
		if err = r.open(x, before); err != nil {
			err = errors.Join(err, x.Close())
		}
	}
	if err != nil {
		if record != "" { // the same command can be repeated
			os.Remove(record)
		}
		return err
	}
	defer r.pages.close()
	r.control.finishSwitches(held)
	fmt.Fprintf(p.out, "ready: %s, %d ms\n", x.Ready(), time.Since(started).Milliseconds())
	before.close()
	forgetStartup()
	return r.serve(signals, again)
}

// open opens the status pages and the socket for commands. Then the proxy that ran before gives
// way.
func (r *runningProxy) open(x *proxy.Proxy, before *predecessor) error {
	r.proxy = x
	r.pages = &statusPages{log: r.log, handler: x.Status(), listen: before.listen}
	r.control = &proxyControl{
		log: r.log, proxy: x, pages: r.pages, before: before, successors: make(chan net.Conn),
	}
	err := r.pages.serveAt(r.now.Status)
	if err == nil {
		err = r.control.serveIn(r.now.State)
	}
	if err == nil {
		err = before.takeOver()
	}
	if err != nil {
		r.pages.close()
		return err
	}
	if err := r.ports.moveTo(r.now.State); err != nil {
		r.log.Error("cannot save the brokers' ports", "error", err.Error())
	}
	if err := notifyServiceManager(); err != nil {
		r.log.Warn(err.Error())
	}
	return nil
}

// serve waits until the proxy has to stop, and reloads its files meanwhile.
func (r *runningProxy) serve(signals, again <-chan os.Signal) error {
	watch := time.NewTicker(watchEvery)
	defer watch.Stop()
	for {
		select {
		case s := <-signals:
			r.log.Info("stopping", "signal", s.String())
			return r.stop(signals)
		case to := <-r.control.successors:
			if r.giveWay(to, signals) {
				return r.proxy.Close()
			}
		case <-watch.C:
			r.reload(false)
		case <-again:
			r.reload(true)
		}
	}
}

// startRecording begins a recording in a new file. Only the owner may read the file, because it
// contains the records that clients write.
func startRecording(name string, log *slog.Logger) (*recording.Recorder, error) {
	out, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	return recording.Start(out, log, 0)
}

// stop ends the proxy, after its drain time. Another signal ends the process at once.
func (r *runningProxy) stop(signals <-chan os.Signal) error {
	go func() { os.Exit(128 + int((<-signals).(syscall.Signal))) }()
	r.control.close()
	if limit := r.now.DrainTime; limit > 0 {
		r.proxy.Drain(limit/2, limit/2)
	}
	return r.proxy.Close()
}
