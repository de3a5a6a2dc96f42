package dev.stardust.hypervisor.sandbox;

import static dev.stardust.hypervisor.sandbox.SandboxNumbers.*;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.sandbox.SandboxNumbers.LandlockNetPortAttr;
import dev.stardust.hypervisor.sandbox.SandboxNumbers.LandlockPathBeneathAttr;
import dev.stardust.hypervisor.sandbox.SandboxNumbers.LandlockRulesetAttr;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A landlock(7) ruleset that restricts which files a thread, and all threads and processes that it starts, can open.
 * Access that no rule allows fails with EACCES. The same applies to TCP ports (ABI 4). Abstract Unix sockets and
 * signals to processes outside the sandbox are always refused (ABI 6, EPERM). A rule applies to an existing file or
 * directory and not to its path, so create directories first and do not replace them. Landlock does not restrict stat,
 * chdir, UDP, Unix sockets in the file system or open descriptors.
 */
public final class Landlock {
    /** The first ABI version that can restrict TCP ports. */
    private static final int NET_ABI = 4;

    private static final long READ = LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR;
    private static final long CHANGE = LANDLOCK_ACCESS_FS_WRITE_FILE
            | LANDLOCK_ACCESS_FS_TRUNCATE
            | LANDLOCK_ACCESS_FS_MAKE_REG
            | LANDLOCK_ACCESS_FS_REMOVE_FILE
            | LANDLOCK_ACCESS_FS_MAKE_DIR
            | LANDLOCK_ACCESS_FS_REMOVE_DIR
            | LANDLOCK_ACCESS_FS_MAKE_SOCK;

    /** The rights that are valid in a rule for a non-directory. */
    private static final long OF_FILES = LANDLOCK_ACCESS_FS_EXECUTE
            | LANDLOCK_ACCESS_FS_WRITE_FILE
            | LANDLOCK_ACCESS_FS_READ_FILE
            | LANDLOCK_ACCESS_FS_TRUNCATE
            | LANDLOCK_ACCESS_FS_IOCTL_DEV;

    private final List<Rule> rules = new ArrayList<>();

    private final List<Integer> ports = new ArrayList<>();
    private boolean connects;
    private boolean listensAnywhere;

    private record Rule(Path path, long rights) {}

    /** Allows listening on this TCP port. */
    public Landlock listen(int port) {
        ports.add(port);
        return this;
    }

    /** Allows listening on all TCP ports, for a process whose children get narrower rules. */
    public Landlock listenAnywhere() {
        listensAnywhere = true;
        return this;
    }

    /** Allows connecting to all TCP ports. */
    public Landlock connect() {
        connects = true;
        return this;
    }

    /** Allows reading a file or a directory tree. This method and those below ignore paths that do not exist. */
    public Landlock read(Path path) {
        return rule(path, READ);
    }

    /** Like {@link #read}, but also allows ioctls, such as the one that returns a block device's size. */
    Landlock readDevice(Path path) {
        return rule(path, READ | LANDLOCK_ACCESS_FS_IOCTL_DEV);
    }

    /** Allows listing the directories of a tree, but not reading its files. */
    Landlock list(Path path) {
        return rule(path, LANDLOCK_ACCESS_FS_READ_DIR);
    }

    /** Allows reading and executing a program or a directory tree. */
    public Landlock execute(Path path) {
        return rule(path, READ | LANDLOCK_ACCESS_FS_EXECUTE);
    }

    /**
     * Allows all access to a file or directory tree, except executing, linking, moving to another directory and
     * creating devices.
     */
    public Landlock write(Path path) {
        return rule(path, READ | CHANGE);
    }

    /** Allows creating, linking and changing files of every type in a directory tree. Links need ABI 2. */
    Landlock unpack(Path directory) {
        return rule(
                directory,
                READ
                        | CHANGE
                        | LANDLOCK_ACCESS_FS_MAKE_SYM
                        | LANDLOCK_ACCESS_FS_MAKE_FIFO
                        | LANDLOCK_ACCESS_FS_MAKE_CHAR
                        | LANDLOCK_ACCESS_FS_MAKE_BLOCK
                        | LANDLOCK_ACCESS_FS_REFER);
    }

    /** Allows reading, writing and ioctls on a device. */
    public Landlock device(Path path) {
        return rule(path, READ | LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_IOCTL_DEV);
    }

    private Landlock rule(Path path, long rights) {
        if (Files.exists(path)) {
            rules.add(new Rule(path, Files.isDirectory(path) ? rights : rights & OF_FILES));
        }
        return this;
    }

    /** Returns the files and directories that have a rule. */
    public List<Path> paths() {
        return rules.stream().map(Rule::path).toList();
    }

    /** Returns the kernel's Landlock ABI version, or 0 if Landlock is missing or disabled. */
    public static int abi() {
        long abi = Libc.C.syscall(
                Syscall.LANDLOCK_CREATE_RULESET.number(), 0, 0, LANDLOCK_CREATE_RULESET_VERSION, 0, 0, 0);
        if (abi < 0 && Libc.errno() != Errno.ENOSYS && Libc.errno() != Errno.EOPNOTSUPP) {
            throw new NativeException("querying the Landlock version", Libc.errno());
        }
        return (int) Math.max(0, abi);
    }

    /**
     * Permanently restricts the calling thread, which must have no_new_privs set. Other existing threads are not
     * affected.
     *
     * @throws NativeException if this kernel has no Landlock
     */
    void restrictThread() {
        int abi = abi();
        int ruleset = create(abi);
        try {
            for (Rule rule : rules) {
                add(ruleset, rule, rule.rights() & filesOf(abi));
            }
            if (abi >= NET_ABI && !listensAnywhere) {
                ports.forEach(port -> add(ruleset, port));
            }
            Libc.check(
                    Libc.C.syscall(Syscall.LANDLOCK_RESTRICT_SELF.number(), ruleset, 0, 0, 0, 0, 0),
                    "restricting a thread with Landlock");
        } finally {
            Libc.C.close(ruleset);
        }
    }

    /** Returns all file system rights that this ABI version supports. */
    private static long filesOf(int abi) {
        long newest = abi >= 5
                ? LANDLOCK_ACCESS_FS_IOCTL_DEV
                : abi >= 3
                        ? LANDLOCK_ACCESS_FS_TRUNCATE
                        : abi >= 2 ? LANDLOCK_ACCESS_FS_REFER : LANDLOCK_ACCESS_FS_MAKE_SYM;
        return 2 * newest - 1;
    }

    private int create(int abi) {
        ByteBuffer attr = zeroed(LandlockRulesetAttr.SIZE);
        int length = abi >= 6
                ? LandlockRulesetAttr.SIZE
                : abi >= NET_ABI ? LandlockRulesetAttr.SCOPED : LandlockRulesetAttr.HANDLED_ACCESS_NET;
        attr.putLong(LandlockRulesetAttr.HANDLED_ACCESS_FS, filesOf(abi));
        attr.putLong(
                LandlockRulesetAttr.HANDLED_ACCESS_NET,
                (listensAnywhere ? 0 : LANDLOCK_ACCESS_NET_BIND_TCP)
                        | (connects ? 0 : LANDLOCK_ACCESS_NET_CONNECT_TCP));
        attr.putLong(LandlockRulesetAttr.SCOPED, LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET | LANDLOCK_SCOPE_SIGNAL);
        try {
            return (int) Libc.check(
                    Libc.C.syscall(Syscall.LANDLOCK_CREATE_RULESET.number(), Libc.address(attr), length, 0, 0, 0, 0),
                    "creating a Landlock ruleset");
        } finally {
            Reference.reachabilityFence(attr);
        }
    }

    private static void add(int ruleset, Rule rule, long rights) {
        int fd = Libc.open(rule.path().toString(), OpenFlags.PATH);
        ByteBuffer attr = zeroed(LandlockPathBeneathAttr.SIZE);
        attr.putLong(LandlockPathBeneathAttr.ALLOWED_ACCESS, rights);
        attr.putInt(LandlockPathBeneathAttr.PARENT_FD, fd);
        try {
            add(ruleset, LANDLOCK_RULE_PATH_BENEATH, attr, rule.path().toString());
        } finally {
            Libc.C.close(fd);
        }
    }

    private static void add(int ruleset, int port) {
        ByteBuffer attr = zeroed(LandlockNetPortAttr.SIZE);
        attr.putLong(LandlockNetPortAttr.ALLOWED_ACCESS, LANDLOCK_ACCESS_NET_BIND_TCP);
        attr.putLong(LandlockNetPortAttr.PORT, port);
        add(ruleset, LANDLOCK_RULE_NET_PORT, attr, "port " + port);
    }

    private static void add(int ruleset, long kind, ByteBuffer attr, String what) {
        try {
            Libc.check(
                    Libc.C.syscall(Syscall.LANDLOCK_ADD_RULE.number(), ruleset, kind, Libc.address(attr), 0, 0, 0),
                    "adding the Landlock rule for " + what);
        } finally {
            Reference.reachabilityFence(attr);
        }
    }

    private static ByteBuffer zeroed(int bytes) {
        return ByteBuffer.allocateDirect(bytes).order(ByteOrder.nativeOrder());
    }
}
