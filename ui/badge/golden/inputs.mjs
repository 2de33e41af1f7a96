// The inputs from which golden.mjs builds badges.

const texts = [
  "", " ", "a", "A", "1", "-", "passing", "1.2k", "12M", "v1.2.3-beta.4+build", "100%", "  padded\t", "\u00a0no-break\u00a0", "\ufeffmark\ufeff",
  "\u0085next line\u0085", "two  spaces", "line\nbreak", "tab\there", "<b>&\"'</b>", "a > b", "]]>", "&amp;", "a\u0000b\u001fc\u007fd",
  "straße", "ŉ ǰ ΐ ﬁ ﬃ ﬖ", "ﬁne", "ßharp", "ǆ", "ǅ", "ı i İ I", "ὀδυσσεύς", "ΑΣ ας", "ᾳ ᾼ ῃ", "Ĳssel ĳssel", "ɐ ɫ ꭰ ꮿ", "ა Ა Ⴀ ⴀ",
  "Ünïcödé", "e\u0301 a\u0308", "日本語のテキスト", "中文字符", "한국어", "ελληνικά", "Русский", "українська", "עברית", "العربية", "فارسی ۱۲۳", "\u202eright to left\u202c",
  "हिन्दी", "ไทย", "தமிழ்", "Tiếng Việt", "😀", "👩‍👩‍👧‍👦 family", "🇩🇪🇫🇷", "👍🏽", "★★★½☆", "→ ↓ ↔ ✓ ✗", "𝒽𝑒𝓁𝓁𝑜", "𐐨𐐩 deseret", "𞤢𞤣", "𠀀𠀁", "\u{10ffff}", "\ue000", "\ufffd", "\u200b", "zero\u200bwidth",
  "the quick brown fox jumps over the lazy dog and then some more, for a text that is rather long", "WWWWWWWWWW", "iiiiiiiiii", "mmm", "@@@", "{}[]()\\/|", "`~!#$%^*_=+;:,.?",
];
export const labels = texts;
export const messages = texts;

export const colors = [
  "brightgreen", "green", "yellow", "yellowgreen", "orange", "red", "blue", "grey", "gray", "lightgrey", "lightgray",
  "critical", "important", "success", "informational", "inactive",
  "abc", "ABC", "#abc", "#ABC", "#abcd", "aabbcc", "AABBCC", "#aabbcc", "#AaBbCcDd", "abcd", "#ab", "#abcde", "#ggg", "ggg", "#", "007ec6", "fff", "000", "#fff8",
  "white", "black", "gold", "silver", "rebeccapurple", "papayawhip", "aqua", "transparent", "currentcolor", "Red", "RED", "Gold", " gold", "gold ", " #ABC\t", "\ufeffred",
  "rgb(1,2,3)", "rgb(255, 255, 255)", "rgb( 200 , 200,200 )", "rgba(200,200,200,.5)", "rgba(200,200,200,0.5)", "rgba(200,200,200,50%)", "rgba(200,200,200,1)", "rgba(200,200,200,2)", "rgba(200,200,200,1.0)", "rgba(200,200,200,00.5)", "rgb(200,200,200,0)",
  "rgb(200 200 200)", "rgb(200 200 200 / .5)", "rgb(200 200 200/50%)", "rgb(200 200,200)", "rgb(200,200 200)", "rgb(200 200 200, .5)", "rgb(200,200,200/.5)", "rgb(300,300,300)", "rgb(999999999999999999999999,0,0)", "rgb(-1,0,0)", "rgb(1.5,0,0)", "rgb(1,2)", "rgb(1,2,3", "rgb 1,2,3)", "RGB(1,2,3)", "rgb (1,2,3)",
  "rgb(80%,80%,80%)", "rgb(50%,50%,50%)", "rgb(80% 80% 80%)", "rgb(80% 80% 80% / 1)", "rgb(80%,80,80%)", "rgb(200%,0%,0%)", "rgb(20020020 0)", "rgb(\n200,200,200\n)", "rgb(200\u00a0200\u00a0200)",
  "hsl(0,100%,50%)", "hsl(60,100%,50%)", "hsl(120,100%,75%)", "hsl(180,50%,50%)", "hsl(240,100%,50%)", "hsl(300,100%,90%)", "hsl(359,10%,10%)", "hsl(360,100%,50%)", "hsl(720,100%,50%)", "hsl(60deg,100%,50%)", "hsl(1rad,100%,50%)", "hsl(2rad,100%,70%)", "hsl(100grad,100%,50%)", "hsl(1turn,100%,50%)", "hsl(1 turn,100%,50%)",
  "hsla(60,100%,50%,.5)", "hsla(60,100%,50%,50%)", "hsl( 60 , 100% , 50% , 1 )", "hsl(60 100% 50%)", "hsl(60,100,50)", "hsl(60,200%,50%)", "hsl(60,100%,200%)", "hsl(90,100%,50%)", "hsl(45,100%,60%)", "hsl(33,33%,70%)", "hsl(210,100%,95%)", "hsl(17,3%,1%)", "HSL(60,100%,50%)",
  "nonsense", "", " ", "url(#x)", "\"><script>", "#fff\"", "красный",
];

// Around the brightness of 0.69, where texts turn dark.
export const greys = [];
for (let v = 168; v <= 184; v++) greys.push(`rgb(${v},${v},${v})`, `rgb(${v},${v - 2},${v + 5})`, `rgb(${v + 9},${v},${v - 20})`);

export const logos = [
  { name: "github" }, { name: "docker" }, { name: "python" }, { name: "nodedotjs" }, { name: "simpleicons" }, { name: "snapchat" }, { name: "aldisud" }, { name: "1and1" },
  { name: "npm", color: "red", fill: "#dd4343" }, { name: "npm", color: "FFF", fill: "#fff" }, { name: "go", color: "rgb(1,2,3)", fill: "rgb(1,2,3)" }, { name: "rust", color: "nonsense" }, { name: "debian", color: "gold", fill: "gold" },
];

// Characters of random texts.
export const ranges = [
  [0x20, 0x7e], [0x20, 0x7e], [0x20, 0x7e], [0x61, 0x7a], [0x61, 0x7a], [0xa0, 0x24f], [0x250, 0x2af], [0x300, 0x36f], [0x370, 0x373], [0x3b1, 0x3c9], [0x400, 0x52f],
  [0x5d0, 0x5ea], [0x620, 0x64a], [0x905, 0x939], [0x1e00, 0x1eff], [0x1f00, 0x1f07], [0x1f80, 0x1fb4], [0x2000, 0x206f], [0x2190, 0x21ff], [0x2600, 0x27bf], [0x3040, 0x30ff], [0x4e00, 0x9fff], [0xac00, 0xd7a3], [0xe000, 0xe010], [0xfb00, 0xfb06], [0xff00, 0xff5e], [0x10400, 0x1044f], [0x1f300, 0x1f64f], [0x20000, 0x20100], [0xe0020, 0xe007e],
];
