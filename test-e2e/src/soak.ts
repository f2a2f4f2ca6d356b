/** True in `npm run soak`, where tests take their long form: more rounds, and a load that keeps the processors busy. */
export const isSoak: boolean = process.env['KV_SOAK'] !== undefined;
