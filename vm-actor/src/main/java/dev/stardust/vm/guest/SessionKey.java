package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.CommandParking;
import java.nio.charset.StandardCharsets;

/**
 * The name of a session that is parked in a guest. The next host recreates the session from this name alone.
 *
 * @param attach whether the session is attached to the VM's main command
 */
record SessionKey(String id, boolean attach) {
    private static final String ATTACH = "a";
    private static final String EXEC = "e";

    /** The guest is untrusted, so any bytes give a key. */
    static SessionKey parse(byte[] bytes) {
        String text = new String(bytes, StandardCharsets.UTF_8);
        return new SessionKey(text.isEmpty() ? "" : text.substring(1), text.startsWith(ATTACH));
    }

    byte[] bytes() {
        return ((attach ? ATTACH : EXEC) + id).getBytes(StandardCharsets.UTF_8);
    }

    boolean fits() {
        return bytes().length <= CommandParking.MAX_KEY_BYTES;
    }
}
