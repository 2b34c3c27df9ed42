package status

// Mirror is what a broker knows about following another cluster, apart from offsets. It is the value
// of protocol.MirrorTag in a DescribeCluster response.
type Mirror struct {
	Source string `json:"source"` // the broker's branch.follow
	// Active is set by the one broker that copies topics and group offsets. Only it reports Topics.
	Active bool `json:"active,omitempty"`
	// Problem names no topics or groups, because the user may not be allowed to see them.
	Problem string `json:"problem,omitempty"`
	// Topics maps the source's selected topics to the reason why they cannot be copied, or to "".
	Topics map[string]string `json:"topics,omitempty"`
}
