package dev.stardust.chaos.fake;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.OptionalInt;

/** A process of {@link FakeLinux}: one command, or those of {@code sh -c 'A; B'}. */
@JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
public final class Script {
    final Deque<String> commands = new ArrayDeque<>();
    long sleepsUntilMs;
    String output = "";
    int code;
    boolean exited;

    static Script of(List<String> arguments) {
        Script script = new Script();
        Collections.addAll(
                script.commands,
                String.join(" ", arguments).replaceFirst("^(/bin/)?sh -c ", "").split("; *"));
        return script;
    }

    public OptionalInt exitCode() {
        return exited ? OptionalInt.of(code) : OptionalInt.empty();
    }

    public String output() {
        return output;
    }
}
