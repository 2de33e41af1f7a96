package effects

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	advice       = Effect{Kind: DoubtfulRoute, Text: "advice"}
	unusedLoss   = Effect{Kind: EndedAddress, Text: "unused", needsConfirmation: true}
	brokenOrigin = Effect{Kind: BrokenDownloads, Text: "broken", needsConfirmation: true}
)

func TestAProgramHasToForceOnlyBreakingEffects(t *testing.T) {
	require.NoError(t, Consent{}.Check(List{advice, unusedLoss}), "without breaking effects")

	all := List{advice, unusedLoss, brokenOrigin}
	var refused *BreakingChange
	require.ErrorAs(t, Consent{}.Check(all), &refused, "with a breaking effect")
	assert.Equal(t, []string{"broken"}, refused.Effects.Texts(), "effects in the refusal")

	assert.NoError(t, ConsentToAll().Check(all), "with force")
}

func TestAUserConfirmsExactlyTheEffectsOfTheQuestion(t *testing.T) {
	require.NoError(t, ConsentTo("").Check(List{advice}), "with only advice")

	var question *Unconfirmed
	require.ErrorAs(t, ConsentTo("").Check(List{advice, brokenOrigin}), &question, "before the user is asked")

	confirmed := ConsentTo(question.Digest)
	require.NoError(t, confirmed.Check(List{brokenOrigin}), "with the same serious effects")
	assert.ErrorAs(t, confirmed.Check(List{brokenOrigin, unusedLoss}), &question, "with a further serious effect")
}
