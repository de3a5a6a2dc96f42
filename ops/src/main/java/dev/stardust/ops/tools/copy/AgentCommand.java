package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;

/**
 * One end of a copy, implemented by running the guest agent's binary to pack or unpack files, in a VM or on this
 * machine.
 */
public final class AgentCommand implements Source, Target {
    /** A running instance of the agent's binary. */
    public interface Program extends AutoCloseable {
        /** The program's standard input. */
        OutputStream input();

        /** The program's standard output. */
        InputStream output();

        /**
         * Waits for the program to exit after its input was closed. Returns its error message, or an empty string on
         * success.
         */
        String end() throws IOException;

        /** Stops the program. */
        @Override
        void close();
    }

    private final Program program;
    private ArchiveRecord place;

    private AgentCommand(Program program) {
        this.program = program;
    }

    /** Returns the agent's arguments for packing a path. */
    public static List<String> packing(String path, boolean follow) {
        return List.of(follow ? "--pack-followed" : "--pack", path);
    }

    /** Returns the agent's arguments for unpacking to a path. */
    public static List<String> unpacking(String path) {
        return List.of("--unpack", path);
    }

    /** Wraps a program that was started with {@link #packing}. */
    public static Source source(Program program) {
        return new AgentCommand(program);
    }

    /** Wraps a program that was started with {@link #unpacking}. */
    public static Target target(Program program) {
        return new AgentCommand(program);
    }

    @Override
    public ArchiveRecord next() throws IOException {
        try {
            ArchiveRecord record = ArchiveRecord.read(program.output());
            if (record != null) {
                return record;
            }
        } catch (EOFException e) {
            // finish() reports the cause.
        }
        finish();
        throw new IOException("the stream of copied files ended unexpectedly");
    }

    @Override
    public ArchiveEntry place() throws IOException {
        place = place == null ? next() : place;
        return ArchiveEntry.of(place);
    }

    @Override
    public void put(ArchiveRecord record) throws IOException {
        program.input().write(record.encode());
    }

    @Override
    public void finish() throws IOException {
        try {
            program.input().close();
        } catch (IOException e) {
            // The program has already exited; end() reports why.
        }
        String why = program.end();
        if (!why.isEmpty()) {
            throw new CopyException(why);
        }
    }

    @Override
    public void stop() {
        program.close();
    }

    @Override
    public void close() {
        stop();
    }
}
