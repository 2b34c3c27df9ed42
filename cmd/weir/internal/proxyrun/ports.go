package proxyrun

import (
	"sync"

	"weir/proxy"
	"weir/proxy/file"
)

// rememberedPorts keeps the ports of brokers in the state directory of a proxy, if it has one.
type rememberedPorts struct {
	mu        sync.Mutex
	directory string
	latest    []proxy.BrokerPort
}

// remember saves the ports of all brokers.
func (r *rememberedPorts) remember(all []proxy.BrokerPort) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = all
	return r.save()
}

// rememberBrokers saves the upstream addresses of all brokers. They are only a fallback, so moveTo leaves them behind.
func (r *rememberedPorts) rememberBrokers(all []proxy.KnownBroker) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.directory == "" {
		return nil
	}
	return file.SaveBrokers(r.directory, all)
}

func (r *rememberedPorts) save() error {
	if r.directory == "" {
		return nil
	}
	return file.SavePorts(r.directory, r.latest)
}

// moveTo changes the state directory.
func (r *rememberedPorts) moveTo(directory string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if directory == r.directory {
		return nil
	}
	r.directory = directory
	return r.save()
}
