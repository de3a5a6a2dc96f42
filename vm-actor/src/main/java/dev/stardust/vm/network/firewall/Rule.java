package dev.stardust.vm.network.firewall;

import java.util.function.Predicate;

/**
 * One firewall rule: a match and a verdict.
 *
 * @param matches whether the rule applies to a packet; false if it uses an unsupported match
 * @param target the chain of a jump
 */
record Rule(Predicate<Packet> matches, Verdict verdict, String target) {
    enum Verdict {
        ACCEPT,
        DROP,
        /** Continues with the next rule. */
        CONTINUE,
        /** Returns to the calling chain. */
        RETURN,
        JUMP,
        /** A jump that does not return. */
        GOTO
    }
}
