package proxyrun

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"weir/proxy"
	"weir/proxy/file"
	"weir/proxy/recording"
)

// watchEvery is how often the proxy checks its configuration files for changes.
const watchEvery = time.Second

// Options connects a proxy to its process. All fields but Record are required.
type Options struct {
	Log    *slog.Logger
	Record string // a new file for the recording of all traffic, or ""
	// NotifyStop sends the requests to stop the process to a channel, as signal.Notify does.
	NotifyStop func(to chan<- os.Signal)
	// Ready is called once, when the proxy serves clients, with the result of proxy.Proxy.Ready.
	Ready func(served string)
}

// Run runs a proxy until a signal stops it.
func Run(o Options, now *file.File) error { return run(o, "", now, nil) }

// RunFile runs the proxy of a configuration file. With replace, it first takes over the
// sockets of the proxy that runs with the same file.
func RunFile(o Options, from file.Source, replace bool) error {
	log, config := o.Log, from.Name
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
	read, err := from.Read(log)
	if err != nil {
		return err
	}
	if err := before.checkPorts(read.Clusters); err != nil {
		read.Close()
		return err
	}
	return run(o, config, read, before)
}

// run runs a proxy until a signal stops it, or another process replaces it. A second signal
// ends the process at once. The proxy reads its files again on SIGHUP, and when they have changed.
func run(o Options, config string, now *file.File, before *predecessor) (err error) {
	signals := make(chan os.Signal, 2)
	o.NotifyStop(signals)
	defer signal.Stop(signals)
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGHUP)
	defer signal.Stop(again)
	log, record := o.Log, o.Record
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
	if now.State != "" {
		cfg.RememberBrokers = r.ports.rememberBrokers
	}
	if cfg.RememberedBrokers, err = file.ReadBrokers(now.State); err != nil {
		return err
	}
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
	r.control.FinishSwitches(held)
	o.Ready(x.Ready())
	now.WatchTopics()
	before.close()
	return r.serve(signals, again)
}

// open opens the status pages and the socket for commands. Then the proxy that ran before gives
// way.
func (r *runningProxy) open(x *proxy.Proxy, before *predecessor) error {
	r.proxy = x
	r.pages = &statusPages{log: r.log, handler: x.Status(), listen: before.listen}
	r.control = NewControl(r.log, x)
	r.control.pages, r.control.before = r.pages, before
	err := r.pages.serveAt(r.now.Status)
	if err == nil {
		err = r.control.ServeIn(r.now.State)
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
	r.control.Close()
	if limit := r.now.DrainTime; limit > 0 {
		r.proxy.Drain(limit/2, limit/2)
	}
	return r.proxy.Close()
}
