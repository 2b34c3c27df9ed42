package sasl

import "testing"

// The user is the one that the server accepts, not the one that the client would like to be.
func TestWatch(t *testing.T) {
	readers := Readers{
		Token:  func(token string) *Identity { return &Identity{Name: "owner of " + token} },
		Ticket: func(message []byte) *Identity { return &Identity{Name: "owner of " + string(message)} },
	}
	const scram = "r=nonce,s=salt,i=4096"
	for _, c := range []struct {
		mechanism string
		said      []string // by client and server in turn
		want      string
	}{
		{Plain, []string{"admin\x00ann\x00secret", ""}, "ann"},
		{Plain, []string{"\x00ann\x00secret\x00x", ""}, ""},
		{Plain, []string{"\x00\x00secret", ""}, ""},
		{SCRAM256, []string{"n,a=admin,n=ann,r=1", scram, "c=x,r=1,p=x", "v=x"}, "ann"},
		{SCRAM512, []string{"n,,n=a=2Cb=3Dc=3D2C,r=1", scram, "c=x,r=1,p=x", "v=x"}, "a,b=c=2C"},
		{SCRAM256, []string{"n,,n=ann,r=1", scram}, "not accepted"},
		{SCRAM256, []string{"n,,n=ann,r=1", "v=x"}, "not accepted"},
		{SCRAM256, []string{"n,,n=ann,r=1", scram, "c=x,r=1,p=x", "e=invalid-proof"}, "not accepted"},
		{SCRAM256, []string{"n,,n=token1,r=1,tokenauth=true", scram, "c=x,r=1,p=x", "v=x"}, ""},
		{SCRAM256, []string{"n,,m=x,n=ann,r=1", scram, "c=x,r=1,p=x", "v=x"}, ""},
		{SCRAM256, []string{"", scram, "n,,n=ann,r=1", "v=x"}, ""},
		{OAuthBearer, []string{"n,a=admin,\x01auth=Bearer abc\x01\x01", ""}, "owner of abc"},
		{OAuthBearer, []string{"n,,\x01auth=Bearer abc\x01\x01", `{"status":"invalid_token"}`}, "not accepted"},
		{OAuthBearer, []string{"nothing", ""}, ""},
		{OAuthBearer, []string{"n,,\x01auth=Bearer forged\x01\x01", "{}", "n,,\x01auth=Bearer abc\x01\x01", ""}, "owner of abc"},
		{OAuthBearer, []string{"n,,\x01auth=Bearer forged\x01\x01", "{}", "nothing", ""}, ""},
		{Plain, []string{"n,,n=ann,r=1\x00admin\x00x", scram}, "not accepted"},
		{SCRAM256, []string{"n,,n=token1,r=1,tokenauth=false,tokenauth=true", scram, "c=x,r=1,p=x", "v=x"}, ""},
		{"GSSAPI", []string{"ticket", "x", "", "x", "choice", ""}, "owner of ticket"},
		{"GSSAPI", []string{"ticket", ""}, "not accepted"},
	} {
		w := Watch(c.mechanism, readers)
		got := "not accepted"
		for i := 0; i < len(c.said); i += 2 {
			w.Client([]byte(c.said[i]))
			if w.Server([]byte(c.said[i+1])) {
				got = ""
				if who := w.User(); who != nil {
					got = who.Name
				}
			}
		}
		if got != c.want {
			t.Errorf("%s %q: %q, want %q", c.mechanism, c.said, got, c.want)
		}
	}
	for _, mechanism := range []string{OAuthBearer, "GSSAPI", "AWS_MSK_IAM"} {
		if Watch(mechanism, Readers{}) != nil {
			t.Errorf("the users of %s cannot be read, but are watched", mechanism)
		}
	}
	w := Watch(SCRAM256, Readers{Owner: func(id string) *Identity { return &Identity{Name: "owner of " + id} }})
	w.Client([]byte("n,,n=token1,r=1,tokenauth=true"))
	if who := w.User(); who == nil || who.Name != "owner of token1" {
		t.Errorf("%+v", who)
	}
}
