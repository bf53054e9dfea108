package spec

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"barnabas/internal/java/textfile"
)

const maxPasswordSize = 64 << 10

func (l *loader) readUser(o *object) {
	sources := []string{"password", "passwordEnv", "passwordFile", "passwordSecret"}
	o.allow(slices.Concat([]string{"name", "mechanisms"}, sources, []string{"acls", "quotas"})...)
	user := User{Name: o.required("name"), Mechanisms: readMechanisms(o), At: o.at}
	if strings.HasPrefix(user.Name, "User:") {
		l.notef(o.position("name"), "this user's principal is User:%s; a user's name needs no User:", user.Name)
	}
	given := slices.DeleteFunc(sources, func(key string) bool { return !o.has(key) })
	var secret *object
	switch {
	case len(given) > 1:
		o.failf(given[1], "give only one of %s", strings.Join(given, " and "))
	case len(given) == 1 && o.has("mechanisms") && len(user.Mechanisms) == 0:
		o.failf(given[0], "a password needs a mechanism")
	case o.has("passwordSecret"):
		secret = o.child("passwordSecret")
	default:
		user.Password = l.readPassword(o)
	}
	l.addUser(user, secret)
	l.readAccess(o, o, user.Name)
}

func readMechanisms(o *object) (mechanisms []string) {
	all := []string{SHA256, SHA512}
	if !o.has("mechanisms") {
		return all
	}
	for _, text := range o.texts("mechanisms") {
		i := o.choose("mechanisms", text, all)
		if i >= 0 && !slices.Contains(mechanisms, all[i]) {
			mechanisms = append(mechanisms, all[i])
		}
	}
	return mechanisms
}

func (l *loader) readPassword(o *object) string {
	if variable := o.text("passwordEnv"); variable != "" {
		password := os.Getenv(variable)
		if password == "" {
			o.failf("passwordEnv", "the variable %s is not set, or is empty", variable)
		}
		return password
	}
	if file := o.text("passwordFile"); file != "" {
		password, err := readPasswordFile(l.beside(file))
		if err != nil {
			o.failf("passwordFile", "%s: %w", l.beside(file), err)
		}
		return password
	}
	password := o.text("password")
	if strings.HasPrefix(password, "${") && strings.HasSuffix(password, "}") { // anyone who reads the file could log in
		o.failf("password", "variables are not expanded; name one with passwordEnv")
	}
	return password
}

func readPasswordFile(path string) (string, error) {
	data, err := textfile.Read(path, maxPasswordSize)
	if err != nil {
		return "", withoutPath(err)
	}
	password := strings.TrimRight(string(data), "\r\n")
	if password == "" {
		return "", errors.New("the file is empty")
	}
	return password, nil
}

// addUser takes the name and key of the Secret that has the password, or nil.
func (l *loader) addUser(user User, secret *object) {
	if user.Name == "" || !l.once("user "+user.Name, user.At) {
		return
	}
	index := len(l.spec.Users)
	l.spec.Users = append(l.spec.Users, user)
	if secret != nil {
		secret.allow("name", "key", "optional")
		key := secretKey{secret.required("name"), cmp.Or(secret.text("key"), generatedKey)}
		l.wanted = append(l.wanted, wantedSecret{secretKey: key, user: index})
	} else if user.Password == "" && len(user.Mechanisms) > 0 {
		l.wanted = append(l.wanted, wantedSecret{secretKey{user.Name, generatedKey}, index, true})
	}
}

// readAccess reads the ACLs and quotas that are listed under a user.
func (l *loader) readAccess(withACLs, withQuotas *object, user string) {
	for _, acl := range withACLs.objects("acls", "an ACL") {
		l.readACL(acl, "User:"+user)
	}
	if withQuotas.has("quotas") {
		l.addQuota(withQuotas.child("quotas"), Entity{User: user})
	}
}
