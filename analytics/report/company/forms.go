package company

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// The lists spell legal forms as fold returns them, so "sro" also matches "s.r.o." and "S. R. O.".
const (
	// formsAnywhere may come before or after a name.
	formsAnywhere = `llc jllc ltd jsc pjsc cjsc ojsc ooo oao zao pao tov uab sia oy doo fop sarl pt
		limitedliabilitycompany limitedliabilitypartnership companywithlimitedliability societywithlimitedliability
		jointstockcompany publicjointstockcompany privatejointstockcompany openjointstockcompany closedjointstockcompany
		closejointstockcompany nonpublicjointstockcompany akcionarskodrustvo akcinebendrove uzdarojiakcinebendrove
		akcijusabiedriba valstsakcijusabiedriba sabiedribaarierobezotuatbildibu aktsiaselts aktiebolaget
		perseroanterbatas congtycophan congtytnhh kabushikikaisha ооо оао зао пао ао тов`

	// formsBefore only come before a name.
	formsBefore = `too chp privateenterprise federalstateunitaryenterprise stateunitaryenterprise
		federalstatebudgetaryinstitution federalstatebudgetaryscientificinstitution
		federalstatebudgetaryinstitutionofscience`

	// formsAfter count as legal forms only after a name, or before a quoted name. So "SAS Institute" and "AB Sciex" keep their
	// first words.
	formsAfter = `inc incorporated corp corporation co andco andcompany undco andcie etcie ecia ycia cialtda
		llp lllp lp pllc plc pc ulc incorporation nationalassociation limited ltee pty pvt pte pvtltd pvtlimited pltd plimited opc privatelimited privateltd ptyltd pteltd
		proprietarylimited coltd colimited companylimited companyltd limitedcompany publiccompanylimited publiclimitedcompany
		limitedpartnership limitedliability jointstock publicjointstock privatejointstock pjs prjsc pcl
		gmbh ggmbh gesmbh mbh ag kg kgaa ohg gbr ug haftungsbeschraenkt haftungsbeschrankt ev eg aor se
		aktiengesellschaft gesellschaftmbh gesellschaftmitbeschraenkterhaftung gesellschaftmitbeschrankterhaftung
		sa sas sasu sau sac saa saic sacif eurl snc scrl sprl gie societeanonyme societeparactionssimplifiee
		srl srls spa scpa scarl societaperazioni societaaresponsabilitalimitata
		sl slu sll sociedadanonima sociedadlimitada sociedadanonimacerrada sociedadanonimadecapitalvariable
		sociedadderesponsabilidadlimitada sociedadporacciones sociedadeanonima sadecv sabdecv sapidecv sderl sderldecv
		eirl saesp sasesp ltda limitada lda unipessoal eireli eirelli epp ltdame ltdaepp eirelime eireliepp
		bv nv vof bvba cvba vzw asbl ab publ aktiebolag oyj abp as asa aps ehf hf ou
		spzoo spolkazoo spolkazograniczonaodpowiedzialnoscia spolkaakcyjna spolkajawna spolkakomandytowa spolkacywilna spj spk
		sro spolsro kft zrt nyrt dd dooel ood eood ead shpk ike ao
		anonimsirketi limitedsirketi ltdsti sanvetic santic sanayiveticaret
		kk sdnbhd sdn bhd berhad tbk persero wll fzco fze fzllc dmcc sal sae saog bsc ksc kscp qsc psc`
)

var (
	legalForms = setOf(formsAnywhere + " " + formsAfter)
	firstForms = setOf(formsAnywhere + " " + formsBefore)

	// exactForms are forms only in this spelling: CA is also California, and NA North America.
	exactForms = []string{" - ME", " C.A.", " C.A", " N.A.", " K/S", "-Inc"}

	// connectives are words that can't begin or end a name. What looks like a legal form next to a connective is part of the
	// name, as "Spa" is in "Resort & Spa".
	connectives = setOf("of and & + the for in at de del da do dos das di du des der und et y por")

	// institutions are words after which a legal form is part of the name: "Australian Broadcasting Corporation".
	institutions = setOf("broadcasting school municipal city development")

	// placeWords are in the names of American and Australian authorities, in which CO, NV or SA is a state.
	placeWords = setOf("city county town district department state")
	states     = setOf("co nv sa ab")
)

// longestForm limits the search for a form, in bytes.
const longestForm = 56

func setOf(list string) map[string]bool { return slicesx.Set(strings.Fields(list)) }

// withoutFirstForm removes the longest legal form from the beginning of a name.
func withoutFirstForm(name string) string {
	shortest := name
	var buf [2 * longestForm]byte
	form := buf[:0]

	for i, r := range name {
		if i > longestForm {
			break
		}
		if isAlphanumeric(r) {
			form = appendFolded(form, r)
			continue
		}

		if r != ' ' && r != '.' && r != '"' {
			continue
		}

		rest := strings.TrimLeft(name[i:], " .,")
		isFormBeforeQuote := beginsWithQuote(rest) && legalForms[string(form)]
		if !firstForms[string(form)] && !isFormBeforeQuote {
			continue
		}

		next, _, _ := strings.Cut(strings.ToLower(rest), " ")
		continuesName := connectives[next] && next != "the"
		if !continuesName && !legalForms[fold(rest)] {
			shortest = rest
		}
	}
	return shortest
}

// withoutLastForm removes the longest legal form from the end of a name.
func withoutLastForm(name string) string {
	for _, form := range exactForms {
		if rest, ok := strings.CutSuffix(name, form); ok {
			return rest
		}
	}

	var buf [2 * longestForm]byte
	form := buf[:0] // the folded text of name[i:]
	for _, r := range name {
		form = appendFolded(form, r)
	}

	var skipped [8]byte
	length := 0 // bytes that the previous character takes up in form
	for i, r := range name {
		form = form[length:]
		length = len(appendFolded(skipped[:0], r))

		beginsWord := i > 0 && length > 0 && strings.IndexByte(` ,.("`, name[i-1]) >= 0
		if !beginsWord || !legalForms[string(form)] {
			continue
		}

		rest := strings.TrimRight(name[:i], " ,(-")
		endsDottedWord := name[i-1] == '.' && !followsDot(rest, string(form))
		if endsDottedWord || isPartOfName(rest, string(form)) {
			continue
		}
		return withoutRomanianPrefix(rest, string(form))
	}
	return name
}

// followsDot reports whether a form follows a dot, as in "Co.Ltd", and isn't the end of "U.S.A." or "example.se".
func followsDot(rest, form string) bool {
	lastWord := rest[strings.LastIndexAny(strings.TrimSuffix(rest, "."), " .")+1:]
	return len(form) > 2 && len(lastWord) > 2
}

// isPartOfName reports whether the words before a form are incomplete or misleading without it.
func isPartOfName(rest, form string) bool {
	all := strings.Fields(strings.ToLower(rest))
	if len(all) == 0 || strings.Count(rest, "(") > strings.Count(rest, ")") {
		return true
	}

	first, last := all[0], all[len(all)-1]
	switch {
	case connectives[last]:
		return true
	case form == "corporation", form == "corp":
		return first == "the" || institutions[last]
	case first == "the":
		isShortCoLtd := form == "coltd" && len(all) == 2
		return form == "co" || isShortCoLtd || strings.HasPrefix(form, "company")
	case form == "sa" && last == "u":
		return true
	case form == "spa":
		return last == "resort" || last == "hotel" || last == "casino"
	}
	return states[form] && slices.ContainsFunc(all, func(word string) bool { return placeWords[word] })
}

// withoutRomanianPrefix removes the "S.C." from a name such as "S.C. Example S.R.L.". It does so only if the legal form at the
// end is Romanian, because SC may otherwise be part of the name.
func withoutRomanianPrefix(name, form string) string {
	first, rest, _ := strings.Cut(name, " ")
	isRomanianForm := form == "srl" || form == "sa"
	if isRomanianForm && rest != "" && fold(first) == "sc" {
		return rest
	}
	return name
}
