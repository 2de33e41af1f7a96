package container

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// withdrawAtRegistry gives the registry the good 1.4.1 and the bad 1.4.2, which is also 1.4 and latest, and withdraws 1.4.2.
func (s *script) withdrawAtRegistry() {
	s.answers = map[string]string{"/manifests/1.4.1": "200 good"}
	s.push("bad", "1.4.2", "1.4", "latest")
	s.pkg.Withdrawn = []catalog.Withdrawal{{
		Version: "1.4.2", Previous: "1.4.1", At: time.Now(),
		Digests: map[string]string{"1.4.2": sum("bad"), "1.4": sum("bad"), "latest": sum("bad")},
	}}
}

func (s *script) push(image string, tags ...string) {
	for _, tag := range tags {
		s.answers["/manifests/"+tag] = "200 " + image
	}
}

func TestRebuiltImageStaysWithdrawn(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		for week := range 2 { // the second rebuild comes while the digest of the first is remembered
			s.push(fmt.Sprint("rebuilt", week), "1.4.2", "1.4", "latest")
			time.Sleep(tagTTL)

			s.expect("GET manifests/latest", "200 good")
			s.expect("GET manifests/1.4", "200 good")
		}

		s.push("fixed", "1.4.3", "latest")
		time.Sleep(tagTTL)
		s.expect("GET manifests/latest", "200 fixed")
	})
}

func TestRebuildUnderANewTagStaysWithdrawn(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.push("good slim", "1.4.1-slim")
		s.push("rebuilt", "1.4.2-r1", "latest", "weekly")
		s.push("rebuilt slim", "1.4.2-slim-20270105", "slim")
		s.push("fixed", "1.4.3", "stable")
		s.answers["/tags/list"] = `200 {"tags": ["1.4.1", "1.4.2", "1.4.2-r1", "1.4.2-slim-20270105", "1.4.3"]}`

		s.expect("GET manifests/latest", "200 good")
		s.expect("GET manifests/slim", "200 good slim")
		s.expect("GET manifests/weekly", "403")
		s.expect("GET manifests/stable", "200 fixed")

		s.answers["/tags/list"] = "500"
		time.Sleep(2 * withdrawnTTL)
		s.expect("GET manifests/latest", "200 good")
		synctest.Wait()
	})
}

func TestVariantThatIsPushedLaterIsWithdrawnToo(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.push("good slim", "1.4.1-slim")
		s.push("bad slim", "1.4.2-slim", "1.4-slim", "slim")

		s.expect("GET manifests/slim", "200 good slim")
		s.expect("GET manifests/1.4-slim", "200 good slim")
	})
}

func TestTagsThatWereMovedBackAreServed(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.push("good", "1.4.2", "latest")

		s.expect("GET manifests/latest", "200 good")
	})
}

func TestStoredDigestsDecideIfALookupFails(t *testing.T) {
	for _, failure := range []string{"500", "refuse", "hang"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.withdrawAtRegistry()
			s.answers["/manifests/1.4.2"] = failure
			s.push("fixed", "latest")

			s.expect("GET manifests/latest", "200 fixed")
			s.expect("GET manifests/1.4", "200 good")
			time.Sleep(wholeTimeout) // the lookup outlives its pull
		})
	}
}

func TestOnlyTheHighestWithdrawalsAreLookedUp(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.push("new", "latest")
		for i := range 3 * maxLookedUp {
			version := fmt.Sprint("1.0.", i)
			s.pkg.Withdrawn = append(s.pkg.Withdrawn, catalog.Withdrawal{Version: version, Digests: map[string]string{version: sum(version)}})
		}

		s.ask("HEAD manifests/latest")
		assert.Len(s.t, s.sent, 1+maxLookedUp, "requests for the tag and the withdrawals")

		s.sent = nil
		s.expect("HEAD manifests/latest", "200 after []")
	})
}

func TestPullsWithoutWithdrawalsLookUpNothing(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.pkg.Withdrawn[0].UndoneAt = time.Now()

		s.expect("GET manifests/latest", "200 bad after [GET]")
		s.expect("GET manifests/edge", "404 after [GET]")
	})
}

func TestDeletingAWithdrawnImageDoesNotEndItsMovingTags(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.answers = map[string]string{"/manifests/1.4.1": "200 good"}

		s.expect("GET manifests/latest", "200 good")
		s.expect("GET manifests/1.4", "200 good")
		s.expect("GET manifests/stable", "404") // it never existed
		s.expect("GET manifests/1.4.2", "403")

		time.Sleep(deletedTagTime)
		s.expect("GET manifests/latest", "404")
	})
}

func TestTagGoesBackToTheBuildThatTheWithdrawalNames(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "6.2.0", Previous: "6.1.0_7-jdk", Digests: map[string]string{"6.2.0_9-jdk": sum("bad")}}}
		s.push("bad", "6.2.0_9-jdk", "6-jdk", "latest")
		s.push("good", "6.1.0_7-jdk")

		s.expect("GET manifests/latest", "200 good")
		s.expect("GET manifests/6-jdk", "200 good")
	})
}

func TestImageOfAWithdrawnVariantStopsUnderItsOtherTags(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "6.2.0-slim", Digests: map[string]string{"6.2.0-slim": sum("bad")}}}
		s.push("bad", "6.2.0-slim", "6.2.0-slim12")
		s.push("full", "6.2.0")

		s.expect("GET manifests/6.2.0-slim12", "403")
		s.expect("GET manifests/6.2.0", "200 full")
	})
}

func TestWithdrawalHoldsAtARegistryThatRefusesHEAD(t *testing.T) {
	for _, status := range []string{"401", "405", "502"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.withdrawAtRegistry()
			for _, tag := range []string{"1.4.1", "1.4.2", "latest"} {
				s.answers["HEAD /manifests/"+tag] = status
			}
			s.expect("GET manifests/latest", "200 good")
		})
	}
}

func TestFixIsServedAlthoughTheWithdrawnTagPointsToIt(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.push("fixed", "1.4.3", "1.4.2", "latest", "main")

		s.expect("GET manifests/latest", "200 fixed")
		s.expect("GET manifests/main", "200 fixed")
		s.expect("GET manifests/1.4.2", "403")
	})
}

func TestWithdrawnTagThatBecomesAReleaseLineStopsNoFix(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Previous: "1.1", Digests: map[string]string{"1.2": sum("bad")}}}
		s.push("good", "1.1")
		for _, fix := range []string{"1.2.1", "1.2.2"} {
			s.push(fix, fix, "1.2", "latest")
			time.Sleep(tagTTL)
			s.expect("GET manifests/latest", "200 "+fix)
		}
	})
}

func TestTagsOfThePreviousImageAreServedAfterARollback(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.push("good", "1.4.2", "prod")
		s.expect("GET manifests/prod", "200 good")
	})
}

func TestDeletedMovingTagOutlivesAnOutage(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.withdrawAtRegistry()
		s.answers = map[string]string{"/manifests/1.4.1": "200 good"}
		s.expect("GET manifests/latest", "200 good")

		time.Sleep(time.Hour)
		s.answers = map[string]string{"r.test": "503"}
		s.expect("GET manifests/latest", "200 stale good")
	})
}

func TestClientWithoutAccessHidesNoPreviousVersion(t *testing.T) {
	scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
		s.withdrawAtRegistry()
		forMembers := s.answers

		s.answers = map[string]string{} // the registry hides the image with 404
		s.expect("GET manifests/latest", "404")

		s.answers = forMembers
		s.expect("GET manifests/latest", "200 good")
	})
}

func TestTheDigestDecidesAboutTagsWithTheSameNumbers(t *testing.T) {
	for _, hasDigests := range []bool{true, false} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.withdrawAtRegistry()
			if !hasDigests {
				s.pkg.Withdrawn[0].Digests = nil
			}
			same := []string{"1.4.2-rc.2", "v1.4.2-rc.2-alpine", "1.4.2rc2", "1.4.2r1", "1.4.2.Final", "1.4.2-M1", "V1.4.2p1", "1.4.2.7r1", "1.4-rc.2"}
			s.push("bad", same...)
			s.push("candidate", "1.4.2-rc.1", "1.4.2r0")

			for _, tag := range same {
				s.expect("GET manifests/"+tag, "403")
			}
			s.expect("GET manifests/1.4.2-rc.1", "200 candidate")
			s.expect("GET manifests/1.4.2r0", "200 candidate")
			s.expect("GET manifests/latest", "200 good")
		})
	}
}

func TestThePreviousBuildIsServedAlthoughTheWithdrawnTagPointedToIt(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.1.1b", Previous: "1.1.1a", Digests: map[string]string{"1.1.1b": sum("good")}}}
		s.push("good", "1.1.1a", "1.1.1b")

		s.expect("GET manifests/1.1.1b", "403")
		s.expect("GET manifests/1.1.1a", "200 good")
	})
}

func TestAnotherStageIsServedAlthoughTheWithdrawnTagWasPointedToIt(t *testing.T) {
	for withdrawn, good := range map[string]string{"1.4.2-rc.1": "1.4.2", "2.0.0-rc.2": "2.0.0-rc.3", "1.4.2": "1.4.2-rc.1"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.pkg.Withdrawn = []catalog.Withdrawal{{Version: withdrawn, Digests: map[string]string{withdrawn: sum("bad")}}}
			s.push("good", withdrawn, good)

			s.expect("GET manifests/"+withdrawn, "403")
			s.expect("GET manifests/"+good, "200 good")
		})
	}
}
