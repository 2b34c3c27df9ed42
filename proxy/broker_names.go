package proxy

import (
	"fmt"
	"strconv"
	"strings"
)

// idMark stands for the id of a broker in Cluster.AdvertiseBrokers.
const idMark = "$id"

// brokerNames is a parsed Cluster.AdvertiseBrokers.
type brokerNames struct {
	host    string // may contain idMark
	port    int    // 0 if only the host is given
	addsID  bool   // to the port
	hostHas bool   // the host contains idMark
}

func parseBrokerNames(text string) (n brokerNames, err error) {
	rest, addsID := strings.CutSuffix(text, "+"+idMark)
	before, after, hostHas := strings.Cut(rest, idMark)
	n = brokerNames{addsID: addsID, hostHas: hostHas}
	// An invalid host is refused as in Advertise.
	_, n.port, err = splitAdvertised(before + "1" + after)
	if !hostHas {
		_, n.port, err = splitAdvertised(rest)
	}
	isInPort := hostHas && n.port > 0 && !strings.Contains(after, ":")
	if err != nil || isInPort || strings.Contains(before+after, "$") || addsID && n.port == 0 {
		return n, fmt.Errorf("invalid advertise-brokers %q: want a host, host:port or host:port+$id, where $id in the "+
			"host stands for the id of a broker", text)
	}
	n.host = rest
	if n.port > 0 {
		n.host = strings.Trim(rest[:strings.LastIndexByte(rest, ':')], "[]")
	}
	return n, nil
}

// addressOf returns the address of a broker for clients. port applies if only the host is given.
func (n *brokerNames) addressOf(id, port int32) address {
	if n.port > 0 {
		port = int32(n.port)
	}
	if n.addsID {
		port += id
	}
	return address{strings.Replace(n.host, idMark, strconv.Itoa(int(id)), 1), port}
}

// idIn returns the id of the broker that has a host name.
func (n *brokerNames) idIn(host string) (id int32, ok bool) {
	before, after, _ := strings.Cut(n.host, idMark)
	if len(host) <= len(before)+len(after) {
		return 0, false
	}
	end := len(host) - len(after)
	if !strings.EqualFold(host[:len(before)], before) || !strings.EqualFold(host[end:], after) {
		return 0, false
	}
	number, err := strconv.ParseUint(host[len(before):end], 10, 31)
	return int32(number), err == nil
}

// checkAdvertisedBrokers validates AdvertiseBrokers.
func (v *Cluster) checkAdvertisedBrokers() error {
	if v.AdvertiseBrokers == "" {
		return nil
	}
	const key = "advertise-brokers"
	n, err := parseBrokerNames(v.AdvertiseBrokers)
	switch {
	case err != nil:
		return invalidSetting(key, "%w", err)
	case v.Single:
		return invalidSetting(key, "advertise-brokers has no effect in mode single, where all brokers have the "+
			"address in advertise: remove it")
	case v.SNI && (!n.hostHas || n.addsID):
		return invalidSetting(key, "advertise-brokers %q: in mode sni, the host must contain $id, and all brokers "+
			"have the same port", v.AdvertiseBrokers)
	case v.hasBrokerPorts() && !n.hostHas && !n.addsID && n.port > 0:
		return invalidSetting(key, "advertise-brokers %q gives all brokers the same address: add +$id to the port",
			v.AdvertiseBrokers)
	case v.hasBrokerPorts() && n.port > 0 && !v.hasFixedPorts():
		return invalidSetting(key, "advertise-brokers %q has a port, so the ports of the brokers must be fixed: "+
			"set the port in listen, and a base-port above 0", v.AdvertiseBrokers)
	}
	return nil
}

// advertiseBroker returns the address at which clients reach a broker, whose port here is given.
func (v *clientView) advertiseBroker(id int32, port int) address {
	config := v.cluster.config()
	a := v.advertise(port)
	if config.AdvertiseBrokers != "" {
		n, _ := parseBrokerNames(config.AdvertiseBrokers) // complete has checked it
		return n.addressOf(id, a.port)
	}
	if config.SNI {
		n := config.usualNames()
		return n.addressOf(id, a.port)
	}
	return a
}

// usualNames returns the names of brokers in the mode SNI, unless AdvertiseBrokers has others.
func (v *Cluster) usualNames() brokerNames {
	host, _, _ := splitAdvertised(v.Advertise)
	return brokerNames{host: "b" + idMark + "." + host, hostHas: true}
}

// brokerOfName returns the id of the broker that a client calls by a host name. The usual names go
// on working with AdvertiseBrokers, because clients may know only these when it is set.
func (v *Cluster) brokerOfName(host string) (id int32, ok bool) {
	if v.AdvertiseBrokers != "" {
		n, _ := parseBrokerNames(v.AdvertiseBrokers)
		if id, ok := n.idIn(host); ok {
			return id, true
		}
	}
	usual := v.usualNames()
	return usual.idIn(host)
}
