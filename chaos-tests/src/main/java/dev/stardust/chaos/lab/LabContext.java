package dev.stardust.chaos.lab;

import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * The environment of one lab test case: it starts guests and provides a temporary directory. Closing it destroys the
 * guests and deletes the directory.
 */
public final class LabContext implements AutoCloseable {
    /**
     * Boots quietly, skips absent hardware and reboots immediately on a panic. In a lab machine, KVM is not notified of
     * guest writes to XCR0, so XSAVE is disabled.
     */
    private static final String COMMAND_LINE = "console=ttyS0 quiet reboot=k panic=-1 8250.nr_uarts=1 pci=off"
            + " mitigations=off lsm=capability noxsave case=";

    private final LinuxCase linuxCase;
    private final GuestFiles files;
    private final TempDirectory directory;
    private final long deadlineNs;
    private final List<LabGuest> guests = new ArrayList<>();
    private final List<LogLines> logs = new ArrayList<>();
    private final List<String> notes = new ArrayList<>();
    private boolean closed;

    LabContext(LinuxCase linuxCase, GuestFiles files) throws IOException {
        this.linuxCase = linuxCase;
        this.files = files;
        directory = TempDirectory.create(Path.of(System.getProperty("java.io.tmpdir")), linuxCase.name() + "-");
        deadlineNs = System.nanoTime() + linuxCase.limit().toNanos();
    }

    public GuestFiles files() {
        return files;
    }

    /** The case's temporary directory. */
    public Path directory() {
        return directory.path();
    }

    /** The kernel command line with which a guest runs this case's commands. */
    public String commandLine() {
        return commandLine(linuxCase.name());
    }

    static String commandLine(String caseName) {
        return COMMAND_LINE + caseName;
    }

    /** This case's CD. */
    public Path cd() {
        return files.cd(linuxCase.name());
    }

    /** The path of the serial log for a guest with this name. */
    public Path serialLog(String guest) {
        return directory().resolve(guest + ".serial");
    }

    /** Creates and starts a VM. Its serial log must be the {@link #serialLog} for its name. */
    public LabGuest start(MachineSpec spec, BlockBackend... disks) {
        LabGuest guest = build(spec, disks);
        guest.resume();
        return guest;
    }

    /** Like {@link #start}, but leaves the VM paused. */
    public LabGuest build(MachineSpec spec, BlockBackend... disks) {
        return build(spec, List.of(), disks);
    }

    /** Like {@link #start}, with additional devices. */
    public LabGuest start(MachineSpec spec, List<DevicePart> parts, BlockBackend... disks) {
        LabGuest guest = build(spec, parts, disks);
        guest.resume();
        return guest;
    }

    /** Like {@link #build}, with additional devices. */
    public LabGuest build(MachineSpec spec, List<DevicePart> parts, BlockBackend... disks) {
        synchronized (guests) {
            check(!closed, "cannot create a guest: the case has timed out");
            LabGuest guest = new LabGuest(
                    KvmMachine.create(spec, List.of(disks), parts, status -> {}), serialLog(spec.name()), deadlineNs);
            guests.add(guest);
            return guest;
        }
    }

    /** Fails the case with the given message unless the condition is true. */
    public static void check(boolean ok, String otherwise) {
        if (!ok) {
            throw new CaseFailure(otherwise);
        }
    }

    /** Adds a measurement to the case's result line. */
    public void note(String figure) {
        synchronized (notes) {
            notes.add(figure);
        }
    }

    List<String> notes() {
        synchronized (notes) {
            return List.copyOf(notes);
        }
    }

    /** Follows the serial log of a guest that a node started. The file need not exist yet. */
    public LogLines follow(Path serialLog) {
        synchronized (guests) {
            LogLines lines = new LogLines(serialLog, deadlineNs);
            logs.add(lines);
            return lines;
        }
    }

    /** Returns the serial console output of all guests, each line prefixed with the guest's name. */
    List<String> consoles() {
        synchronized (guests) {
            return Stream.concat(
                            guests.stream().flatMap(g -> g.lines().stream()
                                    .map(l -> g.machine().name() + ": " + l)),
                            logs.stream().flatMap(log -> log.lines().stream().map(l -> log + ": " + l)))
                    .toList();
        }
    }

    /** Destroys all guests and deletes the directory. */
    @Override
    public void close() throws IOException {
        synchronized (guests) {
            closed = true;
            guests.forEach(LabGuest::close);
        }
        directory.close();
    }
}
