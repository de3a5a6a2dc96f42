package dev.stardust.vm.network.firewall;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.vm.network.firewall.Rule.Verdict;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

/** Parses the JSON ruleset that nft(8) prints (libnftables-json(5)). */
final class Nftables {

    /** The table families that see IPv4 packets. */
    private static final Set<String> FAMILIES = Set.of("ip", "inet");

    private Nftables() {}

    /**
     * Returns each table's chains by name. Skips tables created by iptables, because nft does not show all of their
     * matches.
     */
    static Collection<Map<String, Chain>> read(String listed) {
        Map<String, Map<String, Chain>> tables = new LinkedHashMap<>();
        Set<String> ofIptables = new HashSet<>();
        JsonNode entries;
        try {
            entries = JsonMappers.STRICT.readTree(listed).path("nftables");
        } catch (JsonProcessingException e) {
            return List.of();
        }
        for (JsonNode entry : entries) {
            JsonNode chain = entry.path("chain");
            JsonNode rule = entry.path("rule");
            boolean isChain = !chain.isMissingNode();
            JsonNode either = isChain ? chain : rule;
            if (!FAMILIES.contains(either.path("family").asText())) {
                continue;
            }
            String table =
                    either.path("family").asText() + " " + either.path("table").asText();
            Map<String, Chain> chains = tables.computeIfAbsent(table, key -> new LinkedHashMap<>());
            if (isChain) {
                String name = chain.path("name").asText();
                boolean filters = chain.path("type").asText().equals("filter");
                String hook = filters ? chain.path("hook").asText() : "";
                boolean drops = chain.path("policy").asText().equals("drop");
                chains.put(name, new Chain(table, name, hook, drops, new ArrayList<>()));
            } else if (chains.containsKey(rule.path("chain").asText())) {
                JsonNode statements = rule.path("expr");
                if (!statements.findValues("xt").isEmpty()) {
                    ofIptables.add(table);
                }
                chains.get(rule.path("chain").asText()).rules().add(rule(statements));
            }
        }
        tables.keySet().removeAll(ofIptables);
        return List.copyOf(tables.values());
    }

    private static Rule rule(JsonNode statements) {
        Predicate<Packet> all = packet -> true;
        for (JsonNode statement : statements) {
            String kind = statement.isObject() && !statement.isEmpty()
                    ? statement.fieldNames().next()
                    : "";
            JsonNode value = statement.get(kind);
            switch (kind) {
                case "match" -> all = all.and(match(value));
                case "accept" -> {
                    return new Rule(all, Verdict.ACCEPT, null);
                }
                case "drop", "reject" -> {
                    return new Rule(all, Verdict.DROP, null);
                }
                case "return" -> {
                    return new Rule(all, Verdict.RETURN, null);
                }
                case "jump", "goto" -> {
                    Verdict verdict = kind.equals("goto") ? Verdict.GOTO : Verdict.JUMP;
                    return new Rule(all, verdict, value.path("target").asText());
                }
                default -> {
                    // Counters, logs, limits and marks do not decide the verdict.
                }
            }
        }
        return new Rule(all, Verdict.CONTINUE, null);
    }

    private static Predicate<Packet> match(JsonNode match) {
        JsonNode left = match.path("left");
        JsonNode right = match.path("right");
        boolean not = match.path("op").asText().equals("!=");
        return packet -> {
            Set<String> has = values(left, packet);
            return !has.isEmpty() && has.stream().anyMatch(value -> isIn(right, value)) != not;
        };
    }

    /** Returns the packet's values for a match expression. Empty if it is unsupported or for another protocol. */
    private static Set<String> values(JsonNode left, Packet packet) {
        String protocol = left.path("payload").path("protocol").asText();
        if (protocol.equals(packet.protocol()) || protocol.equals("th")) {
            return switch (left.path("payload").path("field").asText()) {
                case "sport" -> Set.of(Integer.toString(packet.from()));
                case "dport" -> Set.of(Integer.toString(packet.to()));
                default -> Set.of();
            };
        }
        if (protocol.equals("ip") && left.path("payload").path("field").asText().equals("protocol")) {
            return Set.of(packet.protocol());
        }
        return switch (left.path("meta").path("key").asText()
                + left.path("ct").path("key").asText()) {
            case "iifname", "iif" -> Set.of(packet.in());
            case "oifname", "oif" -> Set.of(packet.out());
            case "l4proto" -> Set.of(packet.protocol());
            case "nfproto" -> Set.of("ipv4");
            case "state", "status" ->
                packet.states().stream()
                        .map(state -> state.toLowerCase(Locale.ROOT))
                        .collect(Collectors.toSet());
            default -> Set.of();
        };
    }

    private static boolean isIn(JsonNode right, String value) {
        if (right.isArray()) {
            return StreamSupport.stream(right.spliterator(), false).anyMatch(one -> isIn(one, value));
        }
        if (right.has("set")) {
            return isIn(right.get("set"), value);
        }
        JsonNode range = right.path("range");
        if (range.isArray() && range.size() == 2 && value.matches("[0-9]{1,5}")) {
            int number = Integer.parseInt(value);
            return range.get(0).asInt() <= number && number <= range.get(1).asInt();
        }
        String text = right.asText();
        return text.endsWith("*") ? value.startsWith(text.substring(0, text.length() - 1)) : text.equals(value);
    }
}
