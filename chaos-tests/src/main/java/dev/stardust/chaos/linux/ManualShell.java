package dev.stardust.chaos.linux;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;

/**
 * An interactive shell into which a test types the commands of a manual page.
 *
 * @param terminal runs a bash whose {@code PS1} is {@link #PROMPT}
 */
public record ManualShell(Pty terminal) implements AutoCloseable {
    /** The longest time that one command may take. */
    public static final Duration TIMEOUT = Duration.ofMinutes(4);

    private static final String PROMPT_START = "[exit code ";
    private static final String PROMPT_END = "]> ";

    /** A prompt that marks the end of a command's output, and shows its exit code. */
    public static final String PROMPT = PROMPT_START + "$?" + PROMPT_END;

    /** The exit code of a command, and what the terminal showed while it ran. */
    public record Result(int code, String output) {}

    /** Returns the lines of the code blocks with this label, with continuation lines joined and comments removed. */
    public static List<String> codeLines(String markdown, String label) {
        return Pattern.compile("(?ms)^```(\\w*)\n(.*?)^```")
                .matcher(markdown)
                .results()
                .filter(block -> block.group(1).equals(label))
                .flatMap(block -> block.group(2).replace("\\\n", "").lines())
                .map(line -> line.replaceFirst(" +# .*", ""))
                .toList();
    }

    /** Types a command, and does not wait for it. */
    public void type(String command) throws IOException {
        terminal.send(command + "\n");
    }

    /** Waits for the next prompt. */
    public Result await() throws InterruptedException {
        String output = terminal.expect(PROMPT_START, TIMEOUT).replace("\r\n", "\n");
        return new Result(Integer.parseInt(terminal.expect(PROMPT_END, TIMEOUT)), output);
    }

    /** Waits for the next prompt, requires exit code 0, and returns the output of the command. */
    public String awaitSuccess(String command) throws InterruptedException {
        Result result = await();
        if (result.code() != 0) {
            throw new AssertionError("'" + command + "' exited with " + result.code() + ":\n" + result.output());
        }
        return result.output();
    }

    /** The complete output so far. */
    public String shown() {
        return terminal.shown();
    }

    @Override
    public void close() {
        terminal.close();
    }
}
