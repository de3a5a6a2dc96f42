package dev.stardust.ops.tools.ssh;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A port on this machine and the port in the guest to which it leads.
 *
 * @param localPort 0 for any free port
 */
public record PortForward(int localPort, int guestPort) {
    private static final Pattern FORM = Pattern.compile("(?:([0-9]{0,5}):)?([0-9]{1,5})");
    private static final int MAX_PORT = 65_535;

    /**
     * Parses {@code LOCAL:GUEST}, {@code :GUEST} or {@code PORT}.
     *
     * @throws IllegalArgumentException with a message for the user
     */
    public static PortForward parse(String text) {
        Matcher form = FORM.matcher(text);
        if (form.matches()) {
            int guest = Integer.parseInt(form.group(2));
            int local = form.group(1) == null ? guest : Integer.parseInt("0" + form.group(1));
            if (guest > 0 && guest <= MAX_PORT && local <= MAX_PORT) {
                return new PortForward(local, guest);
            }
        }
        throw new IllegalArgumentException("invalid port forward '" + text
                + "': use LOCAL:GUEST such as 8080:80, with TCP ports up to " + MAX_PORT);
    }
}
