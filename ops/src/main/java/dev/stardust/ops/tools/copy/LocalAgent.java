package dev.stardust.ops.tools.copy;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.guest.agent.GuestAgent;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.URI;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;

/** Runs the guest agent's binary on this machine, so that both ends of a copy use the same packing code. */
public final class LocalAgent implements AgentCommand.Program {
    private static final int BUFFER_BYTES = 256 << 10;

    private final Process process;
    private final InputStream output;
    private final Thread errorReader;
    private final ByteArrayOutputStream errors = new ByteArrayOutputStream();

    private LocalAgent(Process process) {
        this.process = process;
        this.output = new BufferedInputStream(process.getInputStream(), BUFFER_BYTES);
        this.errorReader = new Thread(this::readErrors, "errors");
        errorReader.setDaemon(true);
        errorReader.start();
    }

    /** Starts the agent with these arguments. */
    public static LocalAgent start(List<String> arguments) throws IOException {
        if (!HostSystem.IS_LINUX) {
            throw new IOException(HostSystem.needsLinux("this copy") + ": send a tar through 'stardust exec -i'");
        }
        URL resource = GuestAgent.class.getResource("stardust-agent");
        if (resource == null) {
            throw new IOException("the guest agent is missing from this installation: rebuild or reinstall Stardust");
        }
        if (resource.getProtocol().equals("file")) {
            return new LocalAgent(start(Path.of(URI.create(resource.toString())), arguments));
        }
        return new LocalAgent(startCopy(resource, arguments));
    }

    private static Process start(Path program, List<String> arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of(program.toString()));
        command.addAll(arguments);
        return ProcessContext.current().builder(command).start();
    }

    /** Extracts the binary from its jar to a temporary file, which is deleted once the process has started. */
    private static Process startCopy(URL resource, List<String> arguments) throws IOException {
        Path program = Files.createTempFile(
                "stardust-agent",
                "",
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        program.toFile().deleteOnExit(); // A signal skips the finally block.
        try (InputStream in = resource.openStream()) {
            OwnerOnly.fill(program, in);
            return start(program, arguments);
        } finally {
            Files.delete(program);
        }
    }

    private void readErrors() {
        try {
            process.getErrorStream().transferTo(errors);
        } catch (IOException e) {
            errors.writeBytes(e.toString().getBytes(StandardCharsets.UTF_8));
        }
    }

    @Override
    public OutputStream input() {
        return process.getOutputStream();
    }

    @Override
    public InputStream output() {
        return output;
    }

    @Override
    public String end() throws IOException {
        try {
            int code = process.waitFor();
            errorReader.join();
            String said = errors.toString(StandardCharsets.UTF_8).strip();
            return code == 0 ? "" : said.isEmpty() ? "the local copy process exited with code " + code : said;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    @Override
    public void close() {
        process.destroy();
    }
}
