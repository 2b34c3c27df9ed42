package stream

import "testing"

func TestOriginInHello(t *testing.T) {
	mine := Identity{Cluster: "same", Origin: 7}
	for origin, belongs := range map[uint32]bool{0: true, 7: true, 9: false} {
		other, err := parseHello(newHello(Call, nil, Identity{Cluster: "same", Origin: origin}).encode(Prefix)[headSize:])
		if err != nil {
			t.Fatal(err)
		}
		if why := identityMismatch(mine, other.identity, Call); (why == "") != belongs {
			t.Errorf("origin %d: the reason for a rejection is %q", origin, why)
		}
	}
}
