package golive

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestTheOwnerHearsOfEachFailureAndRestoresALostServer(t *testing.T) {
	harness.Long(t, "lets three months pass")
	harness.Needs(t, "pebble", "versitygw", "chroot")
	harness.NeedsOneDay(t)
	network, authority := harness.NewNetwork(t, internet), harness.NewAuthorityFor(t, 365*day)

	g := &gateway{t: t, walk: &walk{zone: startDNS(t, network, t.TempDir()), tab: openTab(t)}}
	g.outside = startOutside(t, network, authority)
	g.issuer = startIssuer(t, network, authority)
	g.time.Add(g.issuer.process)

	gitea := harness.StartGitea(t, "127.0.0.1")
	gitea.Release("1.2", map[string][]byte{"rocket-linux-" + runtime.GOARCH: []byte("#!/bin/sh\n")})
	network.Serve(authority, forge, gitea)

	g.moveTo(network.Host("original", "203.0.113.20"))
	g.setUpProject()
	kept := g.keepItSafe()

	g.healthyWeek()
	g.processIsKilled()
	g.diskFills()
	g.bucketRefuses()
	g.issuerRefuses()

	g.serverIsLost()
	g.moveTo(network.Host("replacement", "203.0.113.21"))
	g.restoreFrom(kept)
	g.copyStaysSilent()
	g.resume()

	// The copy has continued the archive.
	g.serverIsLost()
	g.moveTo(network.Host("third", "203.0.113.22"))
	g.restoreFrom(kept)
	g.startCopy()
}

func (g *gateway) setUpProject() {
	g.start()
	g.openFirstLink(g.process)
	g.setUpDomain()

	g.do(choose("Network databases"), browser.Press("#skip"))
	g.do(browser.Type("#paste", "https://"+forge+"/acme/rocket\n"), choose("Create package"), shows("Try a download"), browser.Visible("#download"))
	g.fileURL = regexp.MustCompile(`https://[^\s'"]+`).FindString(g.texts("#download")[0])
	g.download()
	g.do(shows("Downloads are counted"), choose("Continue"), shows("Keep it safe"))
}

// notes are what the archive's page says to keep, besides the keys and the passphrase.
type notes struct{ command, credentials string }

// keepItSafe takes the last step of the setup.
func (g *gateway) keepItSafe() notes {
	save := func() { g.do(browser.Type("#current", password+"\n"), shows("Saved.")) }

	g.do(browser.Press("#open-archive"), browser.Type("#target", bucketURL), browser.Type("#access-key", accessKey), browser.Type("#secret-key", secretKey))
	g.do(browser.Type("#passphrase", passphrase), browser.Type("#repeated", passphrase))
	save()
	kept := notes{command: g.texts("#restore-command")[0], credentials: g.texts("#credentials-file")[0]}

	g.do(choose("Continue"), browser.Press("#open-mail"), browser.Type("#target", mailURL))
	g.do(browser.Type("#user", mailUser), browser.Type("#password", mailPassword), browser.Type("#to", ownerAddress))
	save()
	g.awaitMail("test message")

	g.do(choose("Continue"), browser.Press("#open-heartbeat"), browser.Type("#url", monitorURL))
	save()

	// The owner changes none of the form's choices. Its link would open another tab.
	g.do(choose("Continue"), browser.Until(`location.href = document.getElementById("open-told").href`))
	g.do(browser.Type("#address", ownerAddress+"\n"), shows("Send the link again"))
	g.do(chromedp.Navigate(g.confirmationLink()), choose("Confirm"), shows("You are subscribed"))

	g.do(chromedp.Navigate(adminURL+"/setup/backup"), shows("Problems are sent to "+ownerAddress), choose("Finish"), shows("1 download today"))
	g.do(chromedp.Navigate("about:blank")) // an open page would keep asking the node
	return kept
}

// healthyWeek has eight days, because a missing backup is reported after seven.
func (g *gateway) healthyWeek() {
	for range 3 {
		g.expectBeatAfter(beatInterval, g.server.Host)
	}
	for range 16 {
		g.download()
		g.runWell(day / 2)
	}

	g.awaitMail("last week")
	g.expectNoOtherMail()
}

func (g *gateway) processIsKilled() {
	g.process.Kill()
	g.time.Pass(8 * day) // the backup is overdue, but only until the archive's first round

	beats, started := g.beats.from(g.server.Host), g.time.Now()
	g.start()
	g.awaitRound(started)
	g.awaitMore("a heartbeat at the start", g.beats, g.server.Host, beats)
	expectText(g.t, g.awaitMail("was down from"), "for 8 days")

	// After so long a gap, a node doubts its clock for a day.
	g.awaitMail("Old data isn’t being deleted")
	g.run(day)
	g.awaitRecovery()
	g.awaitMail("clock.* is resolved")
	g.expectNoOtherMail()
}

func (g *gateway) diskFills() {
	free := harness.KeepDiskFull(g.t, g.node.Dir)
	g.awaitMail("disk .* is full")
	g.request()
	g.expectSilence()

	g.time.Pass(day)
	g.awaitMail("disk .* is full")
	g.request()

	free()
	g.awaitRecovery()
	g.download()
	g.expectNoOtherMail("^Cluster: ") // what followed from it
}

func (g *gateway) bucketRefuses() {
	g.bucket.acceptOnly("another key")
	g.download()
	g.time.Pass(roundInterval)
	g.awaitMail("archive .* can’t be updated")

	g.time.Pass(time.Hour)
	g.expectSilence()

	g.bucket.acceptOnly(secretKey)
	g.awaitRecovery()
	g.awaitMail("archive.* is resolved")
	g.expectNoOtherMail()
}

func (g *gateway) issuerRefuses() {
	g.issuer.refuses.Store(true)
	expiry := g.request().NotAfter
	for expiry.Sub(g.time.Now()) > 10*day {
		g.run(6 * day) // after a longer step, the backup would be overdue
	}
	expectText(g.t, g.awaitMail("certificate of get.acme.org expires in"), "forbidden by policy")

	g.issuer.refuses.Store(false)
	g.run(day)
	g.awaitRecovery()
	if !g.request().NotAfter.After(expiry) {
		g.t.Error("the certificate wasn't renewed")
	}
	g.awaitMail("get.acme.org is resolved")
	g.expectNoOtherMail()
}

// serverIsLost ends the node an hour after the last download, which is as much as the archive may lack.
func (g *gateway) serverIsLost() {
	g.download()
	g.runWell(time.Hour / 2)
	g.runWell(time.Hour / 2)
	g.counted = g.countDownloads()

	g.process.Kill()
	g.time.Pass(5 * time.Hour)
}

func (g *gateway) restoreFrom(kept notes) {
	g.server.write("/root/credentials", strings.NewReplacer("ACCESS_KEY", accessKey, "SECRET_KEY", secretKey).Replace(kept.credentials))
	g.server.write("/root/passphrase", passphrase+"\n")
	g.server.run("chmod 600 credentials passphrase")

	restore := g.time.Start(g.server.Host, "the restore", harness.Binary(), g.server.shell("exec "+kept.command)...)
	restore.AwaitExit(0)
	g.t.Logf("%s\n%s", kept.command, restore.Log)
	if !strings.Contains(restore.Log.String(), "paused") {
		g.t.Error("the restore doesn't say that settings are paused")
	}

	// Files have the machine's time, by which the node would doubt its clock.
	g.server.run(fmt.Sprintf("find data -exec touch -d @%d {} +", g.time.Now().Unix()))
}

// startCopy starts a restored node, which must have all downloads.
func (g *gateway) startCopy() {
	g.zone.point(g.t, "get.acme.org", g.server.Address)
	g.start()
	got := g.countDownloads()
	assert.Equal(g.t, g.counted, got, "downloads on the restored copy")
	assert.NotZero(g.t, got, "downloads on the restored copy")
}

// copyStaysSilent runs the restored node until a heartbeat, a round of the archive and a weekly summary are overdue.
func (g *gateway) copyStaysSilent() {
	host := g.server.Host
	ofRestore := g.bucket.requests.from(host)
	g.startCopy()

	harness.WaitFor(g.t, "the reminder", func() error { return checkProblems(g.node, "safeguards-paused") })

	const week = 7 * day
	untilMonday := g.time.Now().Truncate(week).Add(week).Sub(g.time.Now()).Truncate(time.Second) // the zero time is a Monday
	for _, d := range []time.Duration{beatInterval, roundInterval, untilMonday} {
		g.time.Pass(d)
		g.download()
	}
	g.passUntil("an attempt to send the summary", time.Hour, func() error {
		if !strings.Contains(g.process.Log.String(), "messages wait until the heartbeat is resumed") {
			return errors.New("the log has none")
		}
		return nil
	})
	g.openSafeguards()

	uses := map[string]int{
		"requests to the bucket": g.bucket.requests.from(host) - ofRestore,
		"writes to the bucket":   g.bucket.writes.from(host),
		"mail sessions":          g.mail.sessions.from(host),
		"heartbeats":             g.beats.from(host),
	}
	for what, n := range uses {
		if n > 0 {
			g.t.Errorf("the paused copy made %d %s", n, what)
		}
	}
}

// openSafeguards signs in with a new browser, because the first remembers the lost server's address.
func (g *gateway) openSafeguards() {
	g.tab = openTab(g.t)
	g.do(chromedp.Navigate(adminURL+"/safeguards"), browser.Type("#name", g.user), browser.Type("#password", password+"\n"), shows("Paused after a restore"))
}

func (g *gateway) resume() {
	resumed := g.time.Now()
	g.do(browser.Type("#current", password+"\n"), shows("written by"), chromedp.Navigate("about:blank"))
	g.awaitMore("a heartbeat", g.beats, g.server.Host, 0)
	g.awaitRound(resumed)
	g.awaitMail("last week")

	g.awaitRecovery()
	g.expectNoOtherMail()
}
