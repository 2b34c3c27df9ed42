package file

import (
	"go.yaml.in/yaml/v3"

	"weir/proxy"
)

// convertRoutes returns the proxy's form of the routes of a cluster, which was decoded from n.
func (f *File) convertRoutes(d *decoder, routes []route, n *yaml.Node) []proxy.Route {
	var all []proxy.Route
	for i, r := range routes {
		at := routeNodes(n)[i]
		to := proxy.Route{Topics: r.Topics, Upstream: r.Upstream}
		for _, renamed := range r.Renamed {
			to.Renamed = append(to.Renamed, proxy.RenamedTopic(renamed))
		}
		to.UpstreamTLS = f.loadUpstreamTLS(d, r.UpstreamTLS, at, r.UpstreamSASL)
		to.UpstreamSASL, to.UpstreamMechanism = f.loadUpstreamSASL(d, r.UpstreamSASL, at)
		to.Via = parseUpstreamProxy(d, r.UpstreamProxy, lineOf(at, "upstream-proxy"))
		to.BrokerAddresses = convertBrokerAddresses(r.BrokerAddresses)
		all = append(all, to)
	}
	return all
}

// routeNodes returns the elements of the list of routes of a cluster, which was decoded from n.
func routeNodes(n *yaml.Node) []*yaml.Node {
	_, list := lookup(n, "routes")
	return list.Content
}
