package sasl

import "testing"

func TestClaimedPrincipal(t *testing.T) {
	for _, c := range []struct{ mechanism, token, want string }{
		{Plain, "\x00alice\x00secret", "User:alice"},
		{Plain, "alice\x00secret", ""},
		{SCRAM256, "n,,n=a=2Cb=3D,r=1", "User:a,b="},
		{SCRAM512, "n,,n=id,r=1,tokenauth=true", "DelegationToken:id"},
		{SCRAM256, "c=biws,r=1,p=proof", ""},
		{OAuthBearer, "n,,\x01auth=Bearer secret\x01\x01", ""},
	} {
		if got := ClaimedPrincipal(c.mechanism, []byte(c.token)); got != c.want {
			t.Errorf("%s %q: got %q, want %q", c.mechanism, c.token, got, c.want)
		}
	}
}
