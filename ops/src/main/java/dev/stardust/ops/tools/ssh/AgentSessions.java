package dev.stardust.ops.tools.ssh;

import java.io.IOException;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;

/**
 * Runs the guest agent's binary in one VM. All methods block, and the messages of exceptions can be shown to the user.
 */
public interface AgentSessions {
    String vm();

    /** Starts the binary as root, with a terminal unless {@code columns} is 0. */
    Session start(List<String> arguments, Map<String, String> variables, int columns, int rows) throws IOException;

    /** Returns the error message for a run that has printed this text and failed. The guest controls the text. */
    String explain(String stderr);

    /** One run of the binary. If a method without {@code throws} fails, {@link #copyOutput} reports that. */
    interface Session {
        void write(byte[] bytes) throws IOException;

        void endInput();

        void resize(int columns, int rows);

        void signal(int number);

        /** Keeps the node from closing a session whose output is not being read. */
        void keepAlive();

        void kill();

        /** Copies the output until the process exits, and returns its exit code. */
        int copyOutput(OutputStream out, OutputStream errors) throws IOException;
    }
}
