package shoal.core.scheduling;

/** The time of one request's decode step without a prefill chunk in its micro-batch. */
final class DecodeStepTime {
    /** The time changes with the answer's length and with its neighbours, so it is measured again after so many steps with parts. */
    private static final int LIFETIME = 16;

    private double last = Double.MAX_VALUE;
    private double beforeLast = Double.MAX_VALUE;
    private int age;

    void measured(double micros) {
        beforeLast = last;
        last = micros;
        age = 0;
    }

    void sharedWithPart() {
        age++;
    }

    boolean isKnown() {
        return beforeLast != Double.MAX_VALUE && age < LIFETIME;
    }

    /** The lesser of two measurements, because a pause of the machine only ever adds time. */
    double micros() {
        return Math.min(last, beforeLast);
    }
}
