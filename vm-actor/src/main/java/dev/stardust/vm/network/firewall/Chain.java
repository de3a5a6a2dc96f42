package dev.stardust.vm.network.firewall;

import dev.stardust.vm.network.firewall.Rule.Verdict;
import java.util.List;
import java.util.Map;

/**
 * An iptables or nftables chain, which can be evaluated against a simulated packet.
 *
 * @param table the nft family and table name, or empty for iptables
 * @param hook the netfilter hook, or empty for a chain that is only jumped to
 * @param drops whether the default policy is to drop
 * @param rules appended to while the ruleset is parsed
 */
record Chain(String table, String name, String hook, boolean drops, List<Rule> rules) {
    private static final int MAX_JUMPS = 64;

    /**
     * Whether this chain drops the packet.
     *
     * @param others the chains of the same table, by name
     */
    boolean drops(Packet packet, Map<String, Chain> others) {
        Verdict verdict = pass(packet, others, 0);
        return verdict == Verdict.DROP || (verdict == Verdict.RETURN && drops);
    }

    private Verdict pass(Packet packet, Map<String, Chain> others, int jumps) {
        for (Rule rule : rules) {
            if (rule.verdict() == Verdict.CONTINUE || !rule.matches().test(packet)) {
                continue;
            }
            if (rule.target() == null) {
                return rule.verdict();
            }
            Chain target = others.get(rule.target());
            if (target != null && jumps < MAX_JUMPS) {
                Verdict verdict = target.pass(packet, others, jumps + 1);
                if (verdict != Verdict.RETURN || rule.verdict() == Verdict.GOTO) {
                    return verdict;
                }
            }
        }
        return Verdict.RETURN;
    }
}
