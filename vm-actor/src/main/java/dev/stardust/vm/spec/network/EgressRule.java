package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Traffic to the outside that a VM may send: {@code TARGET[:PORT[-PORT]][/tcp|/udp]}, or only the ports.
 *
 * @param range the allowed addresses, or null
 * @param name the allowed DNS name, which may start with {@code *.}, or null
 * @param ports a port or a range such as {@code 8000-8010}; null for all
 * @param protocol tcp or udp; null for all
 */
@RunsIn(NODE)
public record EgressRule(Subnet range, String name, String ports, String protocol) {
    private static final String PORTS = "[0-9]{1,5}(?:-[0-9]{1,5})?";
    private static final Pattern FORM = Pattern.compile("(?:(?<only>" + PORTS + ")"
            + "|(?:(?<range>[0-9.]{7,15}(?:/[0-9]{1,2})?)|(?<name>(?:\\*\\.)?[a-z0-9_.-]{1,253}))"
            + "(?::(?<ports>" + PORTS + "))?)(?:/(?<protocol>tcp|udp))?");
    private static final Pattern NAME = Pattern.compile("(\\*\\.)?([a-z0-9_-]{1,63}\\.)*(?=.*[a-z])[a-z0-9_-]{1,63}");

    /**
     * Parses a rule.
     *
     * @throws IllegalArgumentException with a message for the user
     */
    public static EgressRule parse(String text) {
        Matcher form = FORM.matcher(text.strip().toLowerCase(Locale.ROOT));
        String name = form.matches() && form.group("name") != null
                ? form.group("name").replaceFirst("\\.$", "")
                : null;
        if (!form.matches() || (name != null && (!NAME.matcher(name).matches() || name.equals("none")))) {
            throw new IllegalArgumentException("expected an address range, a DNS name or a port, like 192.0.2.0/24,"
                    + " *.debian.org:443 or 123/udp, got '" + text.replaceAll("\\p{Cntrl}", "?") + "'");
        }
        String ports = form.group("only") == null ? form.group("ports") : form.group("only");
        return new EgressRule(
                form.group("range") == null ? null : Subnet.parse(form.group("range")),
                name,
                ports == null ? null : checked(ports),
                form.group("protocol"));
    }

    private static String checked(String ports) {
        String[] ends = ports.split("-", -1);
        int first = Integer.parseInt(ends[0]);
        int last = Integer.parseInt(ends[ends.length - 1]);
        if (first < 1 || last < first || last > PortForward.MAX) {
            throw new IllegalArgumentException(
                    "invalid ports " + ports + ": expected ascending ports from 1 to " + PortForward.MAX);
        }
        return first == last ? Integer.toString(first) : first + "-" + last;
    }

    /** Whether this rule names a domain, given in lower case without a final dot. A wildcard covers all subdomains. */
    public boolean covers(String domain) {
        return name != null && (name.startsWith("*.") ? domain.endsWith(name.substring(1)) : domain.equals(name));
    }
}
