package variables

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSecretsAreKnownByTheirNames(t *testing.T) {
	const removedBy0100 = "token accesstoken refreshtoken idtoken authtoken apitoken oauthtoken privatetoken jobtoken sessiontoken tokenauth " +
		"resettoken resetpasswordtoken resetkey unlocktoken confirmationtoken invitationtoken csrftoken authenticitytoken " +
		"githubtoken providertoken providerrefreshtoken xapikey " +
		"apikey accesskey secretkey licensekey secret clientsecret password passwd passphrase authorization jwt phpsessid jsessionid " +
		"sig signature awsaccesskeyid xamzcredential xamzsignature xamzsecuritytoken xgoogcredential xgoogsignature"

	names := strings.Fields("api_key npm_token X-Api-Key APIKey OPENAI_API_KEY config.apiKey token_auth AWSAccessKeyId X-Amz-Signature " +
		"pwd PW pass db.pass DB_PASS userPass adminPassword password2 password_confirmation passwordhash users.0.pwd password.old " +
		"SMTPPass storepass passwordconfirm pwhash pw_repeat token.value passwords.0 headers.authorization " + strings.Repeat("a_", 200) + "token")
	for name := range strings.FieldsSeq(removedBy0100) {
		names = append(names, name, strings.ToUpper(name), name+".1", name+"[]", "user["+name+"]", "amp;"+name)
	}

	for _, name := range names {
		assert.True(t, IsSecret(name, "Hq7vLm2X"), name)
		assert.True(t, IsSecret(name, "52981734"), "%s with a number", name)
		assert.True(t, IsSecret(name, "1712345678.9182"), "%s with a fraction", name)
		assert.False(t, IsSecret(name, "true"), "%s as a flag", name)
	}
	for _, name := range []string{"credentials.key", "access_tokens.0", "api_keys", "secrets.github", "tests.pass"} {
		assert.True(t, IsSecret(name, "Hq7vLm2X"), name)
	}
	for _, name := range []string{"api_key_openai", "token_github", "secret_key_base", "user_secret_details"} {
		assert.True(t, IsSecret(name, "Hq7vLm2Xc9RbT4wZk8Nd"), name)
		assert.False(t, IsSecret(name, "read-from-the-environment"), name)
	}
}

func TestHarmlessVariablesAreNoSecrets(t *testing.T) {
	for _, variable := range strings.Fields("key=blue code=de primary_key=id cache.key=a1 tokens_used=120000 tokenizer=bpe tokenization=on " +
		"input_tokens=52981 tokens=52981 tokens.input=52981 tokens.model=large token_type=bearer token.type=bearer token.count=52981 " +
		"time_to_first_token=1523 cost_per_token=0.00002 tests.pass=412 tests.pass=52981 testsPass=52981 pass=17 passed=all bypass=cache " +
		"password_policy=strict password.policy=strict has_password=true require_password=no api_key_enabled=yes auth_type=api-key " +
		"dependencies.jsonwebtoken=9.0.2 max_tokens=4k use_jwt=enabled credential.helper=osxkeychain pass=0.95 hash=a1 old=a1 " +
		"token_expires_at=2026-01-09T18:09:06Z token_model=Qwen2.5-Coder-32B-Instruct dependencies.pyjwt=2.9 dependencies.pyjwt=>=2.8.0 " +
		"dependencies.jsonwebtoken=9.0.0-beta.1 " +
		"crash_signature=SIGSEGV crash.signature=SIGSEGV signature_algorithm=rsa secretary=kim author_name=kim session_id=a1 =a 7=a") {
		name, value, _ := strings.Cut(variable, "=")
		assert.False(t, IsSecret(name, value), variable)
	}
}

func TestSecretsAreFoundInCommandLinesAndJSON(t *testing.T) {
	for text, want := range map[string]bool{
		"--db-password=s3cret":                  true,
		"publish --verbose --api-key 'Hq7vLm'":  true,
		"--token -q7vLm2X":                      true,
		`{"user": "kim", "npm_token": "Hq7v"}`:  true,
		`{'password': 'two words'}`:             true,
		`{"cmd": "keytool --storepass s3cret"}`: true,
		"NPM_TOKEN=Hq7vLm npm publish":          true,
		"--set db.password=s3cret":              true,
		"--env=DB_PASSWORD=s3cret":              true,
		"token=Hq7vLm2Xc9RbT4wZk8Nd":            true,

		"pass=1500 fail=3":                     false,
		"parse error: token=EOF":               false,
		"make test PWD=/src":                   false,
		"--bypass cache --max-tokens 4096":     false,
		"--token --verbose --no-secrets src":   false,
		`{"key": "blue", "password": "false"}`: false,
	} {
		assert.Equal(t, want, HasSecret("args", text), text)
	}
}
