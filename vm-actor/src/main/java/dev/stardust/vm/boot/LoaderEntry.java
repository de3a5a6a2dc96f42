package dev.stardust.vm.boot;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A boot menu entry from {@code loader/entries/*.conf} (UAPI Boot Loader Specification, type 1).
 *
 * @param linux path of the kernel
 * @param initrds paths of its initrds, in load order
 * @param options the kernel command line
 */
record LoaderEntry(String linux, List<String> initrds, String options) {
    /** Limits lines, because variable expansion could otherwise make them arbitrarily long. */
    private static final int MAX_LINE = 2048;

    private static final int MAX_INITRDS = 16;
    private static final Pattern LINE = Pattern.compile("\\s*([a-z-]{1,40})\\s+(.*?)\\s*");
    private static final Pattern VARIABLE = Pattern.compile("\\$\\{?([A-Za-z_]{1,60})}?");
    private static final Pattern SETTING = Pattern.compile("([A-Za-z_]{1,60})=(.*)");

    /**
     * Parses an entry.
     *
     * @param variables GRUB variables such as {@code $kernelopts}
     */
    static LoaderEntry of(String text, Map<String, String> variables) {
        String linux = "";
        List<String> initrds = new ArrayList<>();
        StringBuilder options = new StringBuilder();
        for (String line : (Iterable<String>) text.lines().filter(each -> each.length() <= MAX_LINE)::iterator) {
            Matcher m = LINE.matcher(line);
            if (!m.matches()) {
                continue;
            }
            String value = VARIABLE.matcher(m.group(2))
                    .replaceAll(name -> Matcher.quoteReplacement(variables.getOrDefault(name.group(1), "")));
            switch (m.group(1)) {
                case "linux" -> linux = value;
                case "initrd" -> List.of(value.split("\\s+")).forEach(initrds::add);
                case "options" -> options.append(value).append(' ');
                default -> {
                    // Titles, versions and machine ids are not needed.
                }
            }
        }
        initrds.removeIf(String::isEmpty);
        return new LoaderEntry(
                linux,
                initrds.size() > MAX_INITRDS ? List.of() : initrds,
                options.toString().strip());
    }

    /** Parses the variables in GRUB's {@code grubenv} file. */
    static Map<String, String> variables(String grubenv) {
        Map<String, String> variables = new HashMap<>();
        grubenv.lines()
                .filter(line -> line.length() <= MAX_LINE)
                .map(SETTING::matcher)
                .filter(Matcher::matches)
                .forEach(m -> variables.put(m.group(1), m.group(2)));
        return variables;
    }
}
