package shoal.codec.text.grammar;

import java.util.LinkedHashMap;
import java.util.Map;
import shoal.codec.base.MalformedException;

/** Collects the GBNF rules of one schema, beside those that all JSON needs. */
final class SchemaRules {
    private static final int MAX_RULES = 20_000;

    private final Map<String, String> rules = shared();
    private int reserved;
    private int chars;

    private static Map<String, String> shared() {
        Map<String, String> rules = new LinkedHashMap<>();
        rules.put("ws", "| \" \" | \"\\n\" [ \\t]{0,20}");
        rules.put("plain", "[^\"\\\\\\x00-\\x1F\\x7F]");
        rules.put("hex", "[0-9a-fA-F]");
        // no halves of surrogate pairs: such an escape alone is no character
        rules.put(
                "char",
                "plain | \"\\\\\" ([\"\\\\/bfnrt] | \"u\" ([0-9a-cA-CefEF] hex{3} | [dD] [0-7] hex{2} | pair))");
        rules.put("pair", "[dD] [89abAB] hex{2} \"\\\\u\" [dD] [c-fC-F] hex{2}");
        rules.put("string", "\"\\\"\" char* \"\\\"\"");
        rules.put("whole", "\"0\" | [1-9] [0-9]{0,15}");
        rules.put("integer", "\"-\"? whole");
        rules.put("number", "\"-\"? whole (\".\" [0-9]{1,16})? ([eE] [-+]? [0-9]{1,2})?");
        rules.put("boolean", "\"true\" | \"false\"");
        rules.put("null", "\"null\"");
        rules.put("value", "object | array | string | number | boolean | null");
        rules.put("member", "string ws \":\" ws value ws");
        rules.put("object", "\"{\" ws (member (\",\" ws member)*)? \"}\"");
        rules.put("array", "\"[\" ws (value ws (\",\" ws value ws)*)? \"]\"");
        return rules;
    }

    /** Returns the name of a new rule. */
    String add(String body) {
        String name = reserve();
        define(name, body);
        return name;
    }

    /** Returns a name that other rules can use before {@link #define} gives it a body. */
    String reserve() {
        if (reserved == MAX_RULES) {
            throw new MalformedException("the JSON schema is too large: more than " + MAX_RULES + " rules");
        }
        return "r" + reserved++;
    }

    void define(String name, String body) {
        chars += body.length();
        if (chars > GbnfParser.MAX_CHARS) {
            throw new MalformedException(
                    "the JSON schema is too large: its grammar has more than " + GbnfParser.MAX_CHARS + " characters");
        }
        rules.put(name, body);
    }

    String gbnf(String root) {
        var out = new StringBuilder("root ::= ").append(root).append('\n');
        rules.forEach(
                (name, rule) -> out.append(name).append(" ::= ").append(rule).append('\n'));
        return out.toString();
    }
}
