package digestmd5

import (
	"testing"
)

func TestExampleOfRFC2831(t *testing.T) {
	d, err := parse([]byte(`charset=utf-8,username="chris",realm="elwood.innosoft.com", nonce="OA6MG9tEQGm2hh",nc=00000001,
		cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7,qop=auth`))
	if client, server := d.proofs(hashPassword(d["username"], d["realm"], "secret")); client != d["response"] || server != "ea40f60335c427b5527b84dbabcdfffd" {
		t.Errorf("client and server proofs = %s and %s (parse error %v), want those of the RFC's example", client, server, err)
	}
}

func FuzzExchange(f *testing.F) {
	f.Add("kafka", "secret", []byte(`username="kafka",nonce="n",nc=00000001,cnonce=c,digest-uri="zookeeper/zk-sasl-md5",response=`))
	f.Add(`a",b\`, "", []byte(`rspauth="\`))
	f.Add("jürgen", "密码", []byte("rspauth=00"))
	f.Fuzz(func(t *testing.T, user, password string, junk []byte) {
		user = user[:min(len(user), 100)]
		c, passwords := &Client{Username: user, Password: password}, map[string]string{user: password}
		_, response, err := c.Challenge(Challenge("n"))
		if err != nil {
			t.Fatal(err)
		}
		rejects := func(what, nonce string, response []byte, passwords map[string]string) {
			if _, _, err := Verify(nonce, response, Hash(passwords)); err == nil {
				t.Errorf("Verify accepted %s, want an error", what)
			}
		}
		rejects("a replay", "other", response, passwords)
		rejects("an unknown user", "n", response, nil)
		rejects("a wrong password", "n", response, map[string]string{user: password + "x"})
		rejects("junk", "n", junk, passwords)
		if done, _, _ := c.Challenge(junk); done {
			t.Error("accepted junk as the server's proof")
		}
		got, final, err := Verify("n", response, Hash(passwords))
		if done, _, _ := c.Challenge(final); got != user || !done {
			t.Errorf("user %q, done %v, %v", got, done, err)
		}
	})
}
