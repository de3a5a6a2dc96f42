package dev.stardust.vm.guest.agent;

import dev.stardust.vm.spec.SecretUse;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.CompletionStage;

/**
 * One file or directory that a guest keeps in memory and mounts at a path.
 *
 * @param slot its number in the guest, from 0 to 63
 */
public record FileSlot(GuestAgent agent, int slot) {
    private static final int PUT_FILE = 30;
    private static final int MOUNT_FILE = 31;

    /** Leaves space in a frame for the name. */
    private static final int PART_BYTES = 48 << 10;

    private static final int DIRECTORY = 0040000;

    /**
     * A file, a directory or a symbolic link.
     *
     * @param name the path below the slot; empty for the slot itself
     * @param link the target of a symbolic link, otherwise null
     */
    public record Entry(String name, boolean directory, String link, int mode, long uid, long gid) {}

    public CompletionStage<Boolean> isMounted() {
        return agent.ask(MOUNT_FILE, fields())
                .thenApply(response -> AgentFields.number(response, AgentFields.CODE, 0) == 1);
    }

    /** Sends an entry, whose parent directory must have been sent. Blocks. */
    public void put(Entry entry, InputStream content) throws IOException {
        long offset = 0;
        byte[] part;
        do {
            part = content.readNBytes(PART_BYTES);
            AgentFields fields = fields().add(AgentFields.MODE, entry.mode() | (entry.directory() ? DIRECTORY : 0))
                    .add(AgentFields.OWNER, entry.uid())
                    .add(AgentFields.GROUP, entry.gid())
                    .add(AgentFields.OFFSET, offset)
                    .add(AgentFields.BYTES, part);
            if (!entry.name().isEmpty()) {
                fields.add(AgentFields.NAME, entry.name());
            }
            agent.ask(PUT_FILE, entry.link() == null ? fields : fields.add(AgentFields.LINK, entry.link()))
                    .join();
            offset += part.length;
        } while (part.length == PART_BYTES);
    }

    /** Mounts the slot. A file in a volume ignores content that was submitted before the content that it last applied. */
    public CompletionStage<Void> mount(SecretUse.GuestFile file, long submittedMs) {
        AgentFields fields = fields().add(AgentFields.PATH, file.path());
        if (file.keptIn() != null) {
            fields.add(AgentFields.DIRECTORY, file.keptIn())
                    .add(AgentFields.CODE, file.readOnly() == null ? 0 : 1)
                    .add(AgentFields.MODIFIED, submittedMs);
        }
        return agent.ask(MOUNT_FILE, fields).thenAccept(response -> {});
    }

    /** Makes all slots read-only, so that no write goes to a copy. Later mounts cannot create their mount points in a slot. */
    public static CompletionStage<Void> protectAll(GuestAgent agent) {
        return agent.ask(MOUNT_FILE, new FileSlot(agent, 0).fields().add(AgentFields.MODE, 1))
                .thenAccept(response -> {});
    }

    private AgentFields fields() {
        return new AgentFields().add(AgentFields.VALUE, slot);
    }
}
