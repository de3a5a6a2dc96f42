package dev.stardust.ops.compose;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the durations, sizes and CPU counts of a Compose file. Each is rounded up. */
final class Quantities {
    private static final String NUMBER = "([0-9]{1,15}(?:\\.[0-9]{0,9})?|\\.[0-9]{1,9})";
    private static final Pattern PERIOD = Pattern.compile(NUMBER + "(ns|us|ms|s|m|h|d|w)");
    private static final Pattern SIZE = Pattern.compile(NUMBER + " ?([kmgt]?)i?b?");
    private static final Map<String, String> SECONDS = Map.of(
            "ns", "1e-9", "us", "1e-6", "ms", "1e-3", "s", "1", "m", "60", "h", "3600", "d", "86400", "w", "604800");
    private static final BigDecimal KIB = BigDecimal.valueOf(1024);
    private static final BigDecimal MAX = BigDecimal.valueOf(999_999_999);

    private Quantities() {}

    /** Returns 0 for a missing value. */
    static int seconds(Value duration) {
        String text = duration.setting("0").replace("µs", "us");
        BigDecimal sum = BigDecimal.ZERO;
        Matcher part = PERIOD.matcher(text);
        for (int at = 0; at < text.length() && !text.equals("0"); at = part.end()) {
            if (!part.region(at, text.length()).lookingAt()) {
                throw duration.error("expected a duration like 30s or 1m30s");
            }
            sum = sum.add(new BigDecimal(part.group(1)).multiply(new BigDecimal(SECONDS.get(part.group(2)))));
        }
        return whole(sum);
    }

    /** Returns 0 for a missing value. A number without a unit means bytes. */
    static int mib(Value size) {
        Matcher form = SIZE.matcher(size.setting("0").toLowerCase(Locale.ROOT));
        if (!form.matches()) {
            throw size.error("expected a size like 512m or 2g");
        }
        return whole(new BigDecimal(form.group(1))
                .multiply(KIB.pow(form.group(2).isEmpty() ? 0 : "kmgt".indexOf(form.group(2)) + 1))
                .divide(KIB.pow(2)));
    }

    /** Returns 0 for a missing value. */
    static int cpus(Value count) {
        if (!count.setting("0").matches(NUMBER)) {
            throw count.error("expected a number of CPUs like 2 or 0.5");
        }
        return whole(new BigDecimal(count.setting("0")));
    }

    private static int whole(BigDecimal number) {
        return number.min(MAX).setScale(0, RoundingMode.CEILING).intValueExact();
    }
}
