package sql

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// MaxQuery is the maximum length of a statement in bytes.
const MaxQuery = 64 << 10

// maxDepth is the maximum nesting of expressions. DuckDB allows 1,000 levels, but takes many seconds to plan them: twice as many
// levels take eight times as long.
const maxDepth = 256

// ErrTooLong is the [*Refused] for a statement longer than [MaxQuery]. Callers return it if a request is
// too large to read.
var ErrTooLong = refuse("the statement is longer than %d bytes; shorten it, or split a long list of values over several statements", MaxQuery)

var errTooDeep = refuse("the statement is nested too deeply: the limit is %d levels of expressions, and fewer of subqueries; "+
	"remove parentheses, or compute parts of it in WITH", maxDepth)

// exceedsDepth reports whether a message of DuckDB is about one of its own limits on nesting. These
// messages blame the memory, or suggest a setting that is locked.
func exceedsDepth(message string) bool {
	return strings.HasPrefix(message, "memory exhausted") || strings.HasPrefix(strings.TrimPrefix(message, "Binder Error: "), "Max expression depth")
}

// Refused is the reason why a statement is not allowed.
type Refused struct{ Reason string }

func (r *Refused) Error() string { return "refused: " + r.Reason }

func refuse(format string, args ...any) error {
	return &Refused{Reason: fmt.Sprintf(format, args...)}
}

// guard decides from a statement's syntax tree whether it may run. DuckDB has no permissions, and
// even in a read-only transaction, a table function can enable a log that then makes every
// statement of the process fail. So there are lists of allowed syntax nodes, views, functions and
// table functions. Everything else is refused.
type guard struct {
	views map[string]bool
	taken map[string]bool // tables and views in DuckDB's catalog, which WITH must not hide
	bare  bool            // views must be named without a schema: see restrict
	named map[string]bool // tables and views that the checked statement reads
}

// newGuard returns a guard that allows the given views. It reads the names of all tables and views from DuckDB's catalog.
func newGuard(ctx context.Context, conn *sql.Conn, views []View) (*guard, error) {
	g := &guard{views: map[string]bool{}, taken: map[string]bool{}, named: map[string]bool{}}
	for _, v := range views {
		g.views[v.Name] = true
	}
	rows, err := conn.QueryContext(ctx, `SELECT table_name FROM duckdb_tables() UNION ALL SELECT view_name FROM duckdb_views()`)
	if err == nil {
		err = report.Each(rows, func(rows *sql.Rows) error {
			var name string
			err := rows.Scan(&name)
			g.taken[strings.ToLower(name)] = true
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("read catalog: %w", err)
	}
	return g, nil
}

// check parses the text with DuckDB and checks the syntax tree. The same parser runs the
// statement, so comments, quotes and similar syntax have the same meaning in both. It returns
// the statement without its semicolon and anything after it, so that it can be embedded in
// another statement.
func (g *guard) check(ctx context.Context, conn *sql.Conn, query string) (statement string, err error) {
	switch {
	case strings.TrimSpace(query) == "":
		return "", refuse("the statement is empty")
	case !utf8.ValidString(query) || strings.ContainsRune(query, 0):
		return "", refuse("the statement is not valid UTF-8 text")
	}
	tree, err := parse(ctx, conn, query)
	if err != nil {
		return "", err
	}
	if err := g.checkTree([]byte(tree), query); err != nil {
		return "", err
	}
	for i := range len(query) {
		if query[i] != ';' {
			continue
		}
		// The semicolon ends the statement if the text before it has the same syntax tree as the whole query. If the semicolon is
		// inside a string, or in a comment within the statement, that text parses differently or not at all.
		if before, err := parse(ctx, conn, query[:i]); err != nil {
			return "", err
		} else if before == tree {
			return query[:i], nil
		}
	}
	return query, nil
}

// parse returns the syntax tree of a text, or its syntax error, as JSON.
func parse(ctx context.Context, conn *sql.Conn, query string) (tree string, err error) {
	if err := conn.QueryRowContext(ctx, `SELECT json_serialize_sql(?::VARCHAR)::VARCHAR`, query).Scan(&tree); err != nil {
		return "", fmt.Errorf("parse statement: %w", err)
	}
	return tree, nil
}

// checkTree checks the result of json_serialize_sql for a statement.
func (g *guard) checkTree(text []byte, query string) error {
	var tree struct {
		Error      bool              `json:"error"`
		Type       string            `json:"error_type"`
		Message    string            `json:"error_message"`
		Position   string            `json:"position"`
		Statements []json.RawMessage `json:"statements"`
	}
	if err := json.Unmarshal(text, &tree); err != nil {
		return fmt.Errorf("parse statement: %w", err)
	}
	switch {
	case tree.Error && isShellCommand(query):
		return g.refuseListing("commands of database shells are not supported")
	case tree.Error && strings.Contains(tree.Message, "Only SELECT statements"):
		return g.refuseNonSelect(query)
	case tree.Error && exceedsDepth(tree.Message):
		return errTooDeep
	case tree.Error:
		return refuse("%s", withPosition(strings.TrimSpace(tree.Message), query, tree.Position))
	case len(tree.Statements) == 0:
		return refuse("the statement is empty")
	case len(tree.Statements) > 1:
		return refuse("only one statement is allowed, but the query has %d", len(tree.Statements))
	}
	d := json.NewDecoder(bytes.NewReader(tree.Statements[0]))
	d.UseNumber()
	var root any
	if err := d.Decode(&root); err != nil {
		return fmt.Errorf("parse statement: %w", err)
	}
	w := walker{guard: g, ctes: map[string]bool{}}
	if err := w.collect(root); err != nil {
		return err
	}
	return w.walk(root)
}

// walker checks a syntax tree. It first collects the names defined by WITH anywhere in the statement, and refuses any that exist
// in DuckDB's catalog. A reference to a collected name can then only resolve to a WITH clause or fail, so the walker needn't
// track scopes.
type walker struct {
	guard *guard
	ctes  map[string]bool
	depth int // of the expression that is being checked
}

// plainName matches allowed names for WITH. DuckDB could interpret names with a dot or a slash as
// files.
var plainName = regexp.MustCompile(`^[\pL_][\pL\pN_]*$`)

func (w *walker) collect(node any) error {
	switch n := node.(type) {
	case []any:
		for _, child := range n {
			if err := w.collect(child); err != nil {
				return err
			}
		}
	case map[string]any:
		if ctes, ok := n["cte_map"].(map[string]any); ok {
			list, _ := ctes["map"].([]any)
			for _, entry := range list {
				e, _ := entry.(map[string]any)
				name := strings.ToLower(str(e["key"]))
				if w.guard.taken[name] || w.guard.views[name] {
					return refuse("WITH %s: a table or view already has this name; choose another one", name)
				}
				if !plainName.MatchString(name) {
					return refuse("WITH %q: use only letters, digits and underscores", name)
				}
				w.ctes[name] = true
			}
		}
		for _, child := range n {
			if err := w.collect(child); err != nil {
				return err
			}
		}
	}
	return nil
}

func str(v any) string { s, _ := v.(string); return s }

// The allowed kinds of syntax nodes. Expression nodes have a class, and all other nodes only a type.
var (
	classes = set(`CONSTANT STAR COLUMN_REF FUNCTION OPERATOR WINDOW LAMBDA LAMBDA_REF CAST COMPARISON
		CONJUNCTION CASE BETWEEN SUBQUERY COLLATE POSITIONAL_REFERENCE TYPE`)
	types = set(`SELECT_NODE SET_OPERATION_NODE RECURSIVE_CTE_NODE CTE_NODE
		BASE_TABLE EMPTY EXPRESSION_LIST JOIN SUBQUERY TABLE_FUNCTION PIVOT SHOW_REF
		LIMIT_MODIFIER LIMIT_PERCENT_MODIFIER ORDER_MODIFIER DISTINCT_MODIFIER
		ORDER_DEFAULT ASCENDING DESCENDING`)
)

func (w *walker) walk(node any) error {
	switch n := node.(type) {
	case []any:
		for _, child := range n {
			if err := w.walk(child); err != nil {
				return err
			}
		}
	case map[string]any:
		if n["class"] != nil {
			if w.depth++; w.depth > maxDepth {
				return errTooDeep
			}
			defer func() { w.depth-- }()
		}
		skip, err := w.node(n)
		if err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(n)) { // to return the same error for the same statement
			if key == skip {
				// The name of this table function has already been checked.
				f, _ := n[key].(map[string]any)
				if err := w.walk(f["children"]); err != nil {
					return err
				}
				continue
			}
			if key == "value" && n["class"] == "CONSTANT" {
				continue // a literal
			}
			if err := w.walk(n[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// node checks one node. If it has also checked one of the node's children, it returns that child's name.
func (w *walker) node(n map[string]any) (skip string, err error) {
	// The tree identifies a type by its ID or by its name, depending on the store's storage_compatibility_version.
	isVariant := n["id"] == "VARIANT" || strings.EqualFold(str(n["type_name"]), "variant")
	if isVariant { // converting JSON to VARIANT is recursive, so a deep value could overflow the stack
		return "", refuse("the type VARIANT is not allowed")
	}
	class, hasClass := n["class"].(string)
	kind, hasKind := n["type"].(string)
	if hasClass {
		switch {
		case class == "PARAMETER":
			return "", refuse("parameters are not supported")
		case !classes[class]:
			return "", refuse("%s expressions are not allowed", strings.ToLower(class))
		}
	} else if hasKind && !types[kind] && !strings.HasSuffix(kind, "_TYPE_INFO") {
		return "", refuse("%s is not allowed", strings.ToLower(strings.ReplaceAll(kind, "_", " ")))
	}
	if _, ok := n["function_name"]; ok {
		return "", w.function(n, functions)
	}
	if hasClass {
		return "", nil
	}
	switch kind {
	case "BASE_TABLE":
		return "", w.table(n)
	case "TABLE_FUNCTION":
		f, ok := n["function"].(map[string]any)
		if !ok {
			return "", errors.New("parse statement: table function without a function")
		}
		if str(f["class"]) != "FUNCTION" {
			return "", refuse("this table function is not allowed")
		}
		return "function", w.function(f, tableFunctions)
	case "SHOW_REF":
		if n["query"] == nil {
			return "", w.guard.refuseListing("SHOW is not allowed")
		}
	}
	return "", nil
}

func (w *walker) function(n map[string]any, allowed map[string]bool) error {
	name := strings.ToLower(str(n["function_name"]))
	if schema := strings.ToLower(str(n["schema"])); schema != "" && schema != "main" {
		return refuse("function %s.%s is not allowed", schema, name)
	}
	if str(n["catalog"]) != "" || n["export_state"] == true || !allowed[name] {
		return refuse("function %s is not allowed", name)
	}
	if patterns[name] {
		children, _ := n["children"].([]any)
		if len(children) < 2 {
			return refuse("function %s requires a pattern", name)
		}
		if pattern, _ := children[1].(map[string]any); str(pattern["class"]) != "CONSTANT" {
			return refuse("the pattern of LIKE, ILIKE and GLOB must be quoted text; for other values, use contains, starts_with or ends_with")
		}
	}
	return nil
}

// mayRead reports whether a statement may read a table by this name. schema is empty if the statement names none.
func (w *walker) mayRead(schema, name string) bool {
	switch schema {
	case "":
		return w.guard.views[name] || w.ctes[name]
	case "main":
		// Naming the schema would bypass the temporary views of [guard.restrict].
		return w.guard.views[name] && !w.guard.bare
	default:
		return false
	}
}

func (w *walker) table(n map[string]any) error {
	name := strings.ToLower(str(n["table_name"]))
	schema, catalog := strings.ToLower(str(n["schema_name"])), str(n["catalog_name"])
	if n["at_clause"] != nil {
		return refuse("AT is not allowed")
	}
	if catalog == "" && w.mayRead(schema, name) {
		w.guard.named[name] = true
		return nil
	}
	full := name
	for _, prefix := range []string{schema, catalog} {
		if prefix != "" {
			full = prefix + "." + full
		}
	}
	return refuse("%q is not available; use one of: %s", full, w.guard.viewNames())
}

// Functions that statements may call, by their names in DuckDB's parser. They are the functions
// in duckdb_functions() of DuckDB 1.5 that compute a value from their arguments, except for
// those that
//
//   - read or change settings, sequences, variables, logs or the catalog;
//   - execute or describe SQL (query, json_execute_serialized_sql, ...);
//   - reveal data about the machine, the process or the connection (getenv, ...);
//   - create a value whose size is an argument (repeat, lpad, format, range, ...), or need
//     memory for the product of two arguments (damerau_levenshtein);
//   - are recursive for each level of a value (json_structure, json_contains, json_merge_patch,
//     from_json, ...): a deep value overflows the stack, which ends the process.
//
// Functions added by a later DuckDB are rejected until they have been reviewed and added.
var functions = set(`
!__postfix !~~ !~~* % & && * ** + - ->> / // <-> << <=> <@ >> @ @> ^ ^@ | || ~ ~~ ~~* ~~~
abs acos acosh add age aggregate ago any_value apply approx_count_distinct approx_quantile
approx_top_k arbitrary arg_max arg_max_null arg_max_nulls_last arg_min arg_min_null
arg_min_nulls_last argmax argmin array_agg array_aggr array_aggregate array_append array_apply
array_cat array_concat array_contains array_cosine_distance array_cosine_similarity
array_cross_product array_distance array_distinct array_dot_product array_extract array_filter
array_grade_up array_has array_has_all array_has_any array_indexof array_inner_product
array_intersect array_length array_negative_dot_product array_negative_inner_product array_pop_back
array_pop_front array_position array_prepend array_push_back array_push_front array_reduce
array_reverse array_reverse_sort array_select array_slice array_sort array_to_json array_to_string
array_to_string_comma_default array_transform array_unique array_value array_where array_zip ascii
asin asinh atan atan2 atanh avg base64 bin bit_and bit_count bit_length bit_or bit_position bit_xor
bool_and bool_or cardinality cbrt ceil ceiling century char_length
character_length chr concat concat_ws contains corr cos cosh cot count count_if count_star countif
covar_pop covar_samp cume_dist current_date date_add date_diff date_part
date_sub date_trunc datediff datepart datesub datetrunc day dayname dayofmonth dayofweek dayofyear
days_in_month decade decode degrees dense_rank divide editdist3 element_at encode ends_with entropy
enum_code epoch epoch_ms epoch_ns epoch_us era even exp factorial favg fdiv filter first first_value
flatten floor fmod format_bytes formatreadabledecimalsize formatreadablesize from_base64 from_binary
from_hex fsum gamma gcd gen_random_uuid geomean geometric_mean get_bit
get_current_time get_current_timestamp grade_up greatest greatest_common_divisor group_concat
hamming hash hex histogram histogram_exact hour ilike_escape instr isfinite isinf isnan isodow
isoyear jaccard jaro_similarity jaro_winkler_similarity json json_array json_array_length
json_exists json_extract json_extract_path json_extract_path_text json_extract_string
json_group_array json_group_object json_keys json_object
json_pretty json_quote json_type json_valid
json_value julian kahan_sum kurtosis kurtosis_pop lag last last_day last_value lcase lcm lead least
least_common_multiple left left_grapheme len length length_grapheme levenshtein lgamma like_escape
list list_aggr list_aggregate list_any_value list_append list_apply list_approx_count_distinct
list_avg list_bit_and list_bit_or list_bit_xor list_bool_and list_bool_or list_cat list_concat
list_contains list_cosine_distance list_cosine_similarity list_count list_distance list_distinct
list_dot_product list_element list_entropy list_extract list_filter list_first list_grade_up
list_has list_has_all list_has_any list_histogram list_indexof list_inner_product list_intersect
list_kurtosis list_kurtosis_pop list_last list_mad list_max list_median list_min list_mode
list_negative_dot_product list_negative_inner_product list_pack list_position list_prepend
list_product list_reduce list_reverse list_reverse_sort list_select list_sem list_skewness
list_slice list_sort list_stddev_pop list_stddev_samp list_string_agg list_sum list_transform
list_unique list_value list_var_pop list_var_samp list_where list_zip listagg ln log log10 log2
lower ltrim mad make_date make_time make_timestamp make_timestamp_ms make_timestamp_ns
make_timestamptz map map_concat map_contains map_contains_entry map_contains_value map_entries
map_extract map_extract_value map_from_entries map_keys map_values max max_by md5 md5_number
md5_number_lower md5_number_upper mean median microsecond millennium millisecond min min_by minute
mismatches mod mode month monthname multiply nanosecond nextafter normalized_interval
not_ilike_escape not_like_escape now nth_value ntile nullif octet_length ord parse_dirname
parse_dirpath parse_filename parse_path percent_rank pi position pow power prefix product quantile
quantile_cont quantile_disc quarter radians random rank rank_dense reduce regexp_escape
regexp_extract regexp_extract_all regexp_full_match regexp_matches regexp_replace
regexp_split_to_array regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx
regr_sxy regr_syy replace reservoir_quantile reverse right right_grapheme round round_even
roundbankers row row_number row_to_json rtrim second sem set_bit sha1 sha256 sign signbit sin sinh
skewness split split_part sqrt starts_with stddev stddev_pop stddev_samp str_split str_split_regex
strftime string_agg string_split string_split_regex string_to_array strip_accents strlen strpos
strptime struct_concat struct_contains struct_extract struct_extract_at struct_has struct_indexof
struct_insert struct_keys struct_pack struct_position struct_update struct_values substr substring
substring_grapheme subtract suffix sum sumkahan tan tanh time_bucket timezone timezone_hour
timezone_minute to_base to_base64 to_binary to_centuries to_days to_decades to_hex to_hours to_json
to_microseconds to_millennia to_milliseconds to_minutes to_months to_quarters to_seconds
to_timestamp to_weeks to_years today translate trim trunc try_strptime typeof ucase unbin unhex
unicode unnest unpivot_list upper url_decode url_encode uuid uuid_extract_timestamp
uuid_extract_version var_pop var_samp variance wavg week weekday weekofyear weighted_avg xor year
yearweek
`)

// patterns lists the functions behind LIKE, ILIKE and GLOB, which recurse once for each wildcard. Their pattern must be a
// constant, so that the limit on a statement's length also limits the recursion.
var patterns = set(`~~ !~~ ~~* !~~* ~~~ like_escape ilike_escape not_like_escape not_ilike_escape`)

// tableFunctions are allowed after FROM. They produce rows one after the other.
var tableFunctions = set(`unnest range generate_series`)

func set(words string) map[string]bool {
	return slicesx.Set(strings.Fields(words))
}

// The number of bytes of a line that a message shows before and after an error.
const (
	shownBefore = 60
	shownAfter  = 40
)

// withPosition adds the position to the parser's message: the line and a caret, as in DuckDB's other messages. The position is a
// byte offset into the query.
func withPosition(message, query, position string) string {
	at, err := strconv.Atoi(position)
	if err != nil || at < 0 || at > len(query) {
		return message
	}
	begin := strings.LastIndexByte(query[:at], '\n') + 1
	end := len(query)
	if i := strings.IndexByte(query[at:], '\n'); i >= 0 {
		end = at + i
	}
	before, after := query[begin:at], query[at:end]
	if len(before) > shownBefore {
		before = "..." + strings.TrimLeftFunc(before[len(before)-shownBefore:], func(r rune) bool { return r == utf8.RuneError })
	}
	if len(after) > shownAfter {
		after = strings.ToValidUTF8(after[:shownAfter], "") + "..."
	}
	head := fmt.Sprintf("LINE %d: ", strings.Count(query[:at], "\n")+1)
	indent := len(head) + utf8.RuneCountInString(before)
	return message + "\n\n" + head + before + after + "\n" + strings.Repeat(" ", indent) + "^"
}
