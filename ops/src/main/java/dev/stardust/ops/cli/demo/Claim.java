package dev.stardust.ops.cli.demo;

import java.util.List;

/**
 * One statement that the demo makes, with the result of checking it.
 *
 * @param text the statement as shown to the user
 * @param ok whether it holds
 * @param detail the evidence
 */
public record Claim(String text, boolean ok, String detail) {
    /** Creates a claim that holds if {@code wrong} is empty. Otherwise the problems replace {@code detail}. */
    static Claim of(String text, List<String> wrong, String detail) {
        return new Claim(text, wrong.isEmpty(), wrong.isEmpty() ? detail : String.join("; ", wrong));
    }
}
