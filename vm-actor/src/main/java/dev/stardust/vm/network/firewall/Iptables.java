package dev.stardust.vm.network.firewall;

import dev.stardust.vm.network.firewall.Rule.Verdict;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Parses the filter table from the output of iptables-save(8), for both the legacy and the nft backend. */
final class Iptables {
    private static final Pattern WORD = Pattern.compile("\"(?:[^\"\\\\]|\\\\.)*\"|\\S+");

    private Iptables() {}

    /** Returns the filter table's chains by name. */
    static Map<String, Chain> read(String saved) {
        Map<String, Chain> chains = new LinkedHashMap<>();
        boolean filter = false;
        for (String line : saved.split("\n")) {
            if (line.startsWith("*")) {
                filter = line.strip().equals("*filter");
            } else if (filter && line.startsWith(":")) {
                String[] words = line.substring(1).split(" ");
                boolean base = words.length > 1 && !words[1].equals("-");
                String hook = base ? words[0].toLowerCase(Locale.ROOT) : "";
                boolean drops = base && words[1].equals("DROP");
                chains.put(words[0], new Chain("", words[0], hook, drops, new ArrayList<>()));
            } else if (filter && line.startsWith("-A ")) {
                List<String> words =
                        WORD.matcher(line).results().map(MatchResult::group).toList();
                Chain chain = words.size() > 1 ? chains.get(words.get(1)) : null;
                if (chain != null) {
                    chain.rules().add(rule(words.subList(2, words.size())));
                }
            }
        }
        return chains;
    }

    private static Rule rule(List<String> words) {
        Predicate<Packet> all = packet -> true;
        boolean not = false;
        for (int i = 0; i < words.size(); i++) {
            String option = words.get(i);
            if (option.equals("!")) {
                not = true;
                continue;
            }
            int values = i + 1;
            while (i + 1 < words.size() && !words.get(i + 1).matches("!|-.*")) {
                i++;
            }
            String value = String.join(" ", words.subList(values, i + 1));
            if (option.equals("-j") || option.equals("-g")) {
                return ruleTo(all, value, option.equals("-g"));
            }
            Predicate<Packet> one = match(option, value);
            all = all.and(one == null ? packet -> false : not ? one.negate() : one);
            not = false;
        }
        return new Rule(all, Verdict.CONTINUE, null); // A rule without a target only counts packets.
    }

    private static Rule ruleTo(Predicate<Packet> matches, String target, boolean stays) {
        return switch (target) {
            case "ACCEPT" -> new Rule(matches, Verdict.ACCEPT, null);
            case "DROP", "REJECT" -> new Rule(matches, Verdict.DROP, null);
            case "RETURN" -> new Rule(matches, Verdict.RETURN, null);
            // A target that is not a chain, such as LOG, continues with the next rule.
            default -> new Rule(matches, stays ? Verdict.GOTO : Verdict.JUMP, target);
        };
    }

    /** Returns null for an unsupported match. */
    private static Predicate<Packet> match(String option, String value) {
        return switch (option) {
            case "-m", "--comment", "--limit", "--limit-burst" -> packet -> true;
            case "-i" -> packet -> isInterface(value, packet.in());
            case "-o" -> packet -> isInterface(value, packet.out());
            case "-p" -> packet -> value.equals(packet.protocol());
            case "--sport", "--sports" -> packet -> hasPort(value, packet.from());
            case "--dport", "--dports" -> packet -> hasPort(value, packet.to());
            case "--dst-type" -> packet -> value.equals(packet.addressed());
            case "--ctstate", "--state" ->
                packet -> Arrays.stream(value.split(",")).anyMatch(packet.states()::contains);
            default -> null;
        };
    }

    private static boolean isInterface(String wanted, String name) {
        return wanted.endsWith("+") ? name.startsWith(wanted.substring(0, wanted.length() - 1)) : wanted.equals(name);
    }

    private static boolean hasPort(String ports, int port) {
        return Arrays.stream(ports.split(",")).anyMatch(range -> {
            String[] ends = range.split(":", 2);
            return range.matches("[0-9]{1,5}(:[0-9]{1,5})?")
                    && Integer.parseInt(ends[0]) <= port
                    && port <= Integer.parseInt(ends[ends.length - 1]);
        });
    }
}
